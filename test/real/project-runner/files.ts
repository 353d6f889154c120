import { IMAGE } from './bench.ts'

/** The fields of a service that runs a script, and ends at once when it is stopped. */
export function script(text: string): object {
  return { image: IMAGE, command: ['/bin/sh', '-c', text], stop_signal: 'SIGKILL' }
}

/** The fields of a web server with a HEALTHCHECK. `mark` tells its versions apart. */
export function server(mark: unknown, more: object = {}): object {
  const healthcheck = { test: ['CMD', '/bin/test', '!', '-f', '/tmp/sick'], interval: '1s', retries: 2 }
  return {
    ...script('exec httpd -f -p 8000 -h /www'),
    environment: { MARK: String(mark) },
    healthcheck,
    ...more,
  }
}

/** Makes a service one that Traefik sends requests to. */
export const ROUTED = {
  ports: ['8000'],
  labels: { 'traefik.enable': 'true', 'traefik.http.routers.web.rule': 'Host(`example.com`)' },
}

/** A Compose file. */
export function file(services: object, more: object = {}): string {
  return JSON.stringify({ services, ...more })
}
