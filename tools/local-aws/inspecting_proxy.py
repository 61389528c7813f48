"""A corporate-style proxy that terminates TLS with its own CA. Usage: inspecting_proxy.py PORT FOLDER

Forwards all traffic to 127.0.0.1:PORT, writes the CA certificate to FOLDER/authority.pem, and prints its own port.
"""

import asyncio
import ssl
import sys
from datetime import UTC, datetime
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

HOST = "127.0.0.1"


def create_tls_context(folder: Path) -> ssl.SSLContext:
    ca_key, proxy_key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    # The certificates must be valid by the system clock, and by a simulated one that is decades ahead.
    valid_from, valid_until = datetime(2000, 1, 1, tzinfo=UTC), datetime(2200, 1, 1, tzinfo=UTC)

    def certificate(name: str, key: ec.EllipticCurvePrivateKey, extension: x509.ExtensionType) -> bytes:
        issuer, subject = (x509.Name.from_rfc4514_string(f"CN={cn}") for cn in ("authority", name))
        builder = x509.CertificateBuilder(
            issuer, subject, key.public_key(), x509.random_serial_number(), valid_from, valid_until
        )
        return builder.add_extension(extension, False).sign(ca_key, hashes.SHA256()).public_bytes(Encoding.PEM)

    authority = certificate("authority", ca_key, x509.BasicConstraints(True, None))
    (folder / "authority.pem").write_bytes(authority)
    chain = certificate("proxy", proxy_key, x509.SubjectAlternativeName([x509.IPAddress(ip_address(HOST))]))
    (folder / "proxy.pem").write_bytes(
        chain + proxy_key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    )
    tls_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls_context.load_cert_chain(folder / "proxy.pem")
    return tls_context


async def forward(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
    while chunk := await source.read(65536):
        target.write(chunk)
        await target.drain()
    target.close()


async def main(port: int, folder: Path) -> None:
    async def serve(requests: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
        responses, to_server = await asyncio.open_connection(HOST, port)
        await asyncio.gather(forward(requests, to_server), forward(responses, to_client), return_exceptions=True)

    server = await asyncio.start_server(serve, HOST, 0, ssl=create_tls_context(folder))
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1]), Path(sys.argv[2])))
