"""A project without administrator rights that uses Octavia's API."""

from scripts.lab.openstack.api import Document, OpenStack
from scripts.lab.openstack.cloud import Cloud
from scripts.lab.openstack.settings import PASSWORD

_ROLES = ("member", "load-balancer_member")
_CHANGE_TIMEOUT = 180.0


class Tenant:
    """A new project and its user, who are both called `name`."""

    def __init__(self, cloud: Cloud, name: str) -> None:
        assert cloud.lab.client is not None
        self._cloud = cloud
        admin = cloud.api
        named = {"name": name, "domain_id": "default"}
        project = admin.create("identity", "/v3/projects", "project", **named)
        user = admin.create("identity", "/v3/users", "user", password=PASSWORD, **named)
        for each in _ROLES:
            known = admin.request("GET", "identity", f"/v3/roles?name={each}")["roles"]
            role = (
                known[0]["id"]
                if known
                else admin.create("identity", "/v3/roles", "role", name=each)
            )
            path = f"/v3/projects/{project}/users/{user}/roles/{role}"
            admin.request("PUT", "identity", path)
        self.project = project
        self.api = OpenStack(cloud.lab.client, user=name)
        self.api.timeout = 60.0
        self.api.log_in()

    def add_guest(self, address: str) -> str:
        """Give the project a port, and the client its address; return the port's ID."""
        cloud = self._cloud
        assert cloud.lab.client is not None
        cloud.lab.client.run(
            ["ip", "address", "replace", f"{address}/24", "dev", "eth1"]
        )
        return cloud.create_port(address, project_id=self.project)

    def request(self, method: str, path: str, body: object = None) -> Document:
        """Send a request to Octavia. Raises RequestError."""
        return self.api.request(method, "load-balancer", f"/v2/lbaas/{path}", body)

    def create(self, path: str, kind: str, **fields: object) -> str:
        """Create an object and return its ID, without waiting."""
        return self.api.create("load-balancer", f"/v2/lbaas/{path}", kind, **fields)

    def balancers(self) -> list[Document]:
        """Return the project's load balancers."""
        found: list[Document] = self.request("GET", "loadbalancers")["loadbalancers"]
        return found

    def settle(self) -> list[Document]:
        """Wait until no load balancer is pending, and return them all."""

        def settled() -> tuple[list[Document]] | None:
            found = self.balancers()
            is_pending = any("PENDING" in each["provisioning_status"] for each in found)
            return None if is_pending else (found,)

        return self._cloud.eventually("no pending change", settled, _CHANGE_TIMEOUT)[0]
