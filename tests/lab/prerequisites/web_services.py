"""Web servers and load balancers, each as its how-to sets it up."""

import re
import subprocess
from functools import partial

import yaml

from scripts.lab.rack import call
from scripts.lab.topology import NETWORK
from tests.lab.howto.page import scripts, section
from tests.lab.prerequisites.certificates import ca_certificate, write_certificates
from tests.lab.prerequisites.model import Service
from tests.lab.prerequisites.observers import SWITCH, get

_SECOND_NETWORK = "198.51.100"


def write_file(path, text, mode=644):
    """Return the command that writes a file."""
    return f"install -D -m {mode} /dev/stdin {path} <<'END'\n{text}\nEND\n"


def unit(name, *lines, is_enabled=False):
    """Return the commands that install a systemd service."""
    text = "\n".join(("[Service]", *lines, "[Install]", "WantedBy=multi-user.target"))
    start = f"systemctl enable --now {name}\n" if is_enabled else ""
    path = f"/etc/systemd/system/{name}.service"
    return f"{write_file(path, text)}systemctl daemon-reload\n{start}"


def httpd(port, root="/srv/www"):
    return f"/bin/busybox httpd -f -p {port} -h {root}"


PAGE = write_file("/srv/www/index.html", "hello")


def behind_address(name, number, port, resource, **more):
    """Return a service that is a group of an address and one resource."""
    address = f"{NETWORK}.{number}"
    vip = {"agent": "clusterd:VIP", "params": {"ip": address}}
    configuration = {
        "resources": {f"{name}-ip": vip, name: resource},
        "groups": {f"{name}-group": {"members": [f"{name}-ip", name]}},
    }
    for key, entries in more.pop("configuration", {}).items():
        configuration[key] = configuration.get(key, {}) | entries
    more.setdefault("client", partial(get, address, port))
    return Service(
        name=name,
        configuration=configuration,
        address=address,
        moves=f"{name}-group",
        **more,
    )


def _get_securely(address, port):
    get(address, port, ca_certificate())


NGINX = behind_address(
    "nginx",
    10,
    80,
    {
        "agent": "clusterd:ApiService",
        "params": {"unit": "nginx", "url": "http://127.0.0.1/"},
    },
    packages=("nginx",),
    setup=scripts(section("make-a-systemd-service-ha.md"))[0][1],
)

_PORTAL_CONFIG = """\
pid /run/portal.pid;
events {}
http { server { listen 8443 ssl; root /srv/www;
  ssl_certificate /etc/portal/portal.pem;
  ssl_certificate_key /etc/portal/portal.pem; } }"""
PORTAL = behind_address(
    "portal",
    11,
    8443,
    {
        "agent": "clusterd:ApiService",
        "params": {
            "unit": "portal",
            "url": f"https://{NETWORK}.11:8443/",
            "ca_file": "/etc/portal/ca.pem",
            "server_cert": "/etc/portal/portal.pem",
        },
    },
    client=partial(_get_securely, f"{NETWORK}.11", 8443),
    packages=("nginx",),
    prepare=lambda site: write_certificates(
        site.rack.shared, "portal", f"{NETWORK}.11"
    ),
    # With a copy of the program, it does not depend on the package of NGINX.
    setup=f"{NGINX.setup}cp /usr/sbin/nginx /usr/local/sbin/portal\n{PAGE}"
    + write_file("/etc/portal/portal.conf", _PORTAL_CONFIG)
    + "cp /lab/portal.pem /lab/ca.pem /etc/portal/\n"
    + unit(
        "portal",
        "ExecStart=/usr/local/sbin/portal -c /etc/portal/portal.conf -g 'daemon off;'",
        "ExecReload=kill -HUP $MAINPID",
    ),
)

SHOP = behind_address(
    "shop",
    12,
    8012,
    {"agent": "systemd:shop"},
    setup=f"{PAGE}useradd --system shop\n"
    + write_file("/etc/shop/shop.ini", "PORT=8012")
    + unit(
        "shop",
        "User=shop",
        "EnvironmentFile=/etc/shop/shop.ini",
        f"ExecStart={httpd('${PORT}')}",
    ),
    finish="cp /etc/shop/shop.ini .\n"
    "clusterctl file install shop.ini /etc/shop/shop.ini --resource shop",
)

ACME_AGENT = "/usr/lib/ocf/resource.d/acme/Httpd"
_AGENT = """\
#!/usr/local/bin/acme-sh
file=$HA_RSCTMP/$OCF_RESOURCE_INSTANCE.pid
runs() { [ -e "$file" ] && kill -0 "$(cat "$file")" 2>/dev/null; }
validate() {
    [ -x /opt/acme/busybox ] && return
    echo "ocf-exit-reason:/opt/acme/busybox is not installed" >&2
    exit 5
}
case $1 in
meta-data) echo '<resource-agent name="Httpd"><version>1.1</version><parameters/>
    <actions><action name="start" timeout="20s"/><action name="stop" timeout="5s"/>
    <action name="monitor" timeout="20s" interval="10s"/>
    <action name="validate-all" timeout="20s"/></actions></resource-agent>' ;;
validate-all) validate ;;
start)
    validate
    runs && exit 0
    setsid /opt/acme/busybox httpd -f -p 8013 -h /srv/www >/dev/null 2>&1 &
    echo $! | tee "$file" >"${CLUSTERD_WATCH:-/dev/null}" ;;
stop)
    runs && kill -KILL "$(cat "$file")"
    while runs; do sleep 0.1; done
    rm -f "$file" ;;
monitor) runs || exit 7 ;;
*) exit 3 ;;
esac"""
ACME = behind_address(
    "acme",
    13,
    8013,
    {"agent": "ocf:acme:Httpd"},
    setup=f"{PAGE}install -D /bin/busybox /opt/acme/busybox\n"
    f"cp /bin/dash /usr/local/bin/acme-sh\n{write_file(ACME_AGENT, _AGENT, 755)}",
)

_SECOND_INTERFACE = (
    "Type=oneshot",
    "ExecStart=sh -c 'ip link add {0} link eth0 type macvlan && ip link set {0} up'",
)
FRONT = behind_address(
    "front",
    14,
    8014,
    {
        "agent": "clusterd:Script",
        "params": {
            "start_command": "/usr/local/bin/front-role active",
            "stop_command": "sh -c 'echo backup >/run/role'",
        },
    },
    configuration={
        "resources": {
            "front-ready": {
                "agent": "clusterd:Check",
                "params": {
                    "command": "/usr/local/bin/front-check",
                    "interfaces": "up0",
                },
            }
        },
        "clones": {"front-ready-clone": {"resource": "front-ready"}},
        "constraints": {"location": [{"resource": "front-ip", "check": "front-ready"}]},
    },
    setup=PAGE
    + write_file("/usr/local/bin/front-role", '#!/bin/sh\necho "$1" >/run/role', 755)
    + write_file("/usr/local/bin/front-check", "#!/bin/sh\ntest ! -e /run/drain", 755)
    + unit("up0", *(each.format("up0") for each in _SECOND_INTERFACE), is_enabled=True)
    + unit("front-page", f"ExecStart={httpd(8014)}", is_enabled=True),
)


def _balancer(name, address, listener, *, nic=None, **more):
    where = {"ip": f"{address}/24", "nic": nic} if nic else address
    balancer = {"address": where, "listeners": {"main": listener}}
    more.setdefault("client", partial(get, address, listener["port"]))
    return Service(
        name=name,
        configuration={"load-balancers": {name: balancer}},
        address=address,
        moves=name,
        **more,
    )


WEBLB = _balancer(
    "weblb",
    f"{NETWORK}.20",
    {"port": 8020, "members": [f"{SWITCH}:9020"], "check": {"path": "/health"}},
    prepare=lambda site: site.serve(9020),
)


def _prepare_tlslb(site):
    write_certificates(site.rack.shared, "tlslb", f"{NETWORK}.21")
    write_certificates(site.rack.shared, "member", SWITCH)
    site.serve(9021, site.rack.shared / "member.pem")


TLSLB = _balancer(
    "tlslb",
    f"{NETWORK}.21",
    {
        "port": 8021,
        "tls": "secret:tlslb-pem",
        "members": [f"{SWITCH}:9021"],
        "member-tls": {"ca": "secret:tlslb-ca"},
    },
    client=partial(_get_securely, f"{NETWORK}.21", 8021),
    prepare=_prepare_tlslb,
    secrets={"tlslb-pem": "cat /lab/tlslb.pem", "tlslb-ca": "cat /lab/ca.pem"},
)


def _prepare_dnslb(site):
    address = f"{_SECOND_NETWORK}.200/24"
    call(*site.rack.on_switch, "ip", "address", "add", address, "dev", "br0")
    site.serve(9022)


DNSLB = _balancer(
    "dnslb",
    f"{_SECOND_NETWORK}.22",
    {"port": 8022, "members": ["app1.example.org:9022"]},
    nic="eth1",
    prepare=_prepare_dnslb,
    setup=f"echo '{SWITCH} app1.example.org' >>/etc/hosts\n"
    + unit("eth1", *(e.format("eth1") for e in _SECOND_INTERFACE), is_enabled=True)
    # Otherwise eth0 answers for the addresses of eth1.
    + unit("arp", "ExecStart=sysctl net.ipv4.conf.eth0.arp_ignore=1", is_enabled=True),
)

(_, _NODE_BIRD), (_, _ROUTER_BIRD) = scripts(section("route-an-address.md"))


def _start_router(site):
    directory = site.rack.directory
    config = re.search(r"<<'END'\n(.*)\nEND", _ROUTER_BIRD, re.DOTALL)[1]
    (directory / "bird.conf").write_text(config)
    bird = ("bird", "-f", "-c", directory / "bird.conf", "-s", directory / "bird.ctl")
    start_on_switch(site, *bird)


def start_on_switch(site, *command):
    process = site.stack.enter_context(
        subprocess.Popen([*site.rack.on_switch, *command], stdout=subprocess.DEVNULL)
    )
    site.stack.callback(process.kill)


def configuration_of(page, **new_names):
    """Return the configuration file of a how-to, with other names or addresses."""
    text = re.search(r"```file \S+\n([^`]*)```", section(page))[1]
    for old, new in new_names.items():
        text = re.sub(rf"(?<![\w:]){re.escape(old)}\b", new, text)
    return yaml.safe_load(text)


ROUTED = Service(
    name="routed",
    configuration=configuration_of(
        "route-an-address.md", service="routed", bgp="routed-bgp"
    ),
    client=partial(get, "192.0.2.10", 8023),
    address="192.0.2.10",
    moves="routed-ip",
    prepare=_start_router,
    setup="systemctl enable --now bird\nuntil birdc show status; do sleep 0.1; done\n"
    + f"{_NODE_BIRD}{PAGE}"
    + unit("routed-page", f"ExecStart={httpd(8023)}", is_enabled=True),
)
