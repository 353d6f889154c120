/** Two services with data, a job that counts its runs, and a front end that is healthy only if it finds both. */
export function composeOf(release: string): string {
  const idle = { image: 'nginx', init: true, command: ['sleep', '1d'], stop_signal: 'SIGTERM' }
  const services = {
    db: { ...idle, volumes: ['db:/data', 'jobs:/jobs'] },
    store: { ...idle, volumes: ['files:/data'] },
    migrate: {
      image: 'nginx',
      command: ['sh', '-c', `echo ${release} >> /jobs/runs`],
      volumes: ['jobs:/jobs'],
    },
    web: {
      ...idle,
      environment: { RELEASE: release },
      healthcheck: { test: 'ping -c1 -W1 db && ping -c1 -W1 store', interval: '1s', retries: 60 },
      depends_on: {
        migrate: { condition: 'service_completed_successfully' },
        store: { condition: 'service_started' },
      },
    },
  }
  return JSON.stringify({ services, volumes: { db: {}, files: {}, jobs: {} } })
}
