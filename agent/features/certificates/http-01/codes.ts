import type { TokenFaultCode } from '../../../../providers/certificates/http-01/fetch-token.ts'
import type { FindingKind } from '../../../findings/catalog.ts'

const KIND = { check: 'certificates', severity: 'fail' } as const
const BYPASS = '`allowACMEByPass: true` on the entry point of port 80'

/** Why a CA would not get the answer to an HTTP-01 challenge. */
export const HTTP_01_CODES = {
  'challenge-no-traefik': {
    ...KIND,
    meaning: 'An HTTP-01 challenge is answered through Traefik, and none polls the cluster.',
    remedy:
      'Start one with `sudo constellation setup --traefik`, or give yours the settings of `constellation traefik config`.',
  },
  'challenge-not-fetched': {
    ...KIND,
    meaning: 'A Traefik takes requests, but has not fetched the routes to a challenge in time.',
    remedy: 'See in its log why its polls fail, and keep `providers.http.pollInterval` at 30s or less.',
  },
  'challenge-port-closed': {
    ...KIND,
    meaning: 'Nothing listens on port 80 of a host with a Traefik. A CA asks only there.',
    remedy:
      'Give that Traefik an entry point on port 80, and publish the port. If port 80 is forwarded to another one, name that in `certificates.entrance` on that node.',
  },
  'challenge-swallowed': {
    ...KIND,
    meaning:
      "A resolver of Traefik's with `httpChallenge` answers all challenges itself, also those of the cluster.",
    remedy: `Set ${BYPASS} of that Traefik and restart it: then both can order. Or remove that resolver.`,
  },
  'challenge-not-routed': {
    ...KIND,
    meaning: 'A Traefik has the routers for a challenge, but not on the entry point that a CA reaches.',
    remedy:
      'Set `asDefault: true` on that entry point, or name it in the `entrypoints` of a router. For HTTPS, give it `http.tls: {}` too.',
  },
  'challenge-intercepted': {
    ...KIND,
    meaning:
      'Something else answers a challenge on port 80: another server, a TCP router, or a middleware of the entry point.',
    remedy:
      'Let `/.well-known/acme-challenge/` pass, for example by moving middlewares from the entry point to the routers. If Traefik listens on another port, name it in `certificates.entrance` on that node.',
  },
  'challenge-redirect-fails': {
    ...KIND,
    meaning:
      'Port 80 redirects a challenge to where it is not answered: another port, a TCP router, or HTTPS with TLS options of its own, such as client certificates.',
    remedy: `Set ${BYPASS} of that Traefik and restart it, so that challenges are not redirected.`,
  },
  'challenge-sni-strict': {
    ...KIND,
    meaning:
      'Port 80 redirects a challenge to HTTPS, where `sniStrict` refuses a name until it has a certificate.',
    remedy: `Set ${BYPASS} of that Traefik and restart it, or take \`sniStrict\` out of its TLS options.`,
  },
  'challenge-listener-unreachable': {
    ...KIND,
    meaning:
      'A Traefik does not reach the port at which its agent serves challenges. Mostly a firewall stands between a bridge network and its host.',
    remedy:
      'Set `certificates.challenge_port` on that node to a free port, and let Traefik reach it at the address at which it polls.',
  },
} as const satisfies Record<TokenFaultCode, FindingKind>
