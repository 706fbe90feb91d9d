"""Refuse to change or delete a stored secret if that would break a load balancer."""

from datetime import UTC, datetime

from clusterd.api.errors import not_safe, usage_error
from clusterd.balancing.config_file import secret_uses
from clusterd.model.configuration import Configuration
from clusterd.net.errors import CertificateError


def check_secret(
    configuration: Configuration, name: str, value: str | None, now_wall: float
) -> list[str]:
    """Return warnings about the new `value` of a secret; None deletes the secret.

    Raises RequestRefusedError.
    """
    # The planner imports the handlers for its workers, and should not hold OpenSSL.
    from clusterd.net.pem_checks import check_ca_pem, check_server_pem  # noqa: PLC0415

    warnings: dict[str, None] = {}
    uses = {  # One place for each way in which the secret is used.
        "ca" if path[-1] == "ca" else "tls": f"{balancer.name}.{'.'.join(path[:3])}"
        for balancer in configuration.load_balancers
        for used, path in secret_uses(balancer)
        if used == name
    }
    for kind, place in uses.items():
        where = f"`load-balancers.{place}`"
        if value is None:
            raise not_safe(
                f"secret {name} is used by {where}; it was not deleted",
                "first remove the references to the secret from the configuration",
            )
        try:
            validity = check_ca_pem(value) if kind == "ca" else check_server_pem(value)
        except CertificateError as error:
            files = "ca.pem" if kind == "ca" else "chain.pem key.pem"
            raise usage_error(
                f"{where} cannot use the new value of secret {name}: {error}; the"
                " secret was not changed",
                f"cat {files} | clusterctl secret set {name}",
            ) from None
        if problem := _validity_problem(*validity, now_wall):
            warnings[f"the certificate in secret {name} {problem}"] = None
    return list(warnings)


def _validity_problem(begins_wall: float, expires_wall: float, now_wall: float) -> str:
    if expires_wall < now_wall:
        return f"expired at {_format_time(expires_wall)}"
    if begins_wall > now_wall:
        return f"is not valid until {_format_time(begins_wall)}"
    return ""


def _format_time(wall: float) -> str:
    return f"{datetime.fromtimestamp(wall, UTC):%Y-%m-%d %H:%M} UTC"
