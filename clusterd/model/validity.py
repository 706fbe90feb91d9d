"""The time in which a certificate chain, CA bundle or revocation list can be used."""

from typing import NamedTuple


class Validity(NamedTuple):
    """The Unix times between which the content of a PEM file is valid."""

    begins_wall: float
    expires_wall: float
    lifetime: float
    """The seconds for which the part that expires first was issued."""
    ends_with_issuer: bool = False
    """That part is the certificate of an issuer, further up in the chain."""
    is_renewed: bool = False
    """It has replaced one of a similar lifetime, so its renewal is taken as routine."""
