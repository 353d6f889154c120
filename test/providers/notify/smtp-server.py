"""SMTP on three ports of loopback: plain, STARTTLS with a login, TLS. Prints each mail as JSON, and ends after a minute."""
import email
import email.policy
import json
import ssl
import sys
import time

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

pem, password, *ports = sys.argv[1:]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(pem)


greylisted = set()


class Handler:
    async def handle_EHLO(self, server, session, envelope, name, responses):
        # Public relays turn away a client that has no full name or calls itself loopback.
        if "." not in name or name == "[127.0.0.1]" or name.startswith("localhost"):
            return ["421 4.7.0 try again later"]
        session.host_name = name
        return responses

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 no such user"
        if address.startswith("full@"):
            return "452 4.2.2 over quota"
        if address.startswith("grey") and address not in greylisted:
            greylisted.add(address)
            return "450 4.2.0 greylisted"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        print(json.dumps({**dict(mail.items()), "text": mail.get_content(), "recipients": envelope.rcpt_tos}), flush=True)
        return "250 OK"


def check(server, session, envelope, mechanism, login):
    return AuthResult(success=login.password.decode() == password, handled=False)


starttls = dict(tls_context=context, require_starttls=True, auth_required=True, authenticator=check)
for port, options in zip(ports, [{}, starttls, dict(ssl_context=context)]):
    Controller(Handler(), hostname="127.0.0.1", server_hostname="localhost", port=int(port), ready_timeout=30, **options).start()
print("ready", flush=True)
time.sleep(60)
