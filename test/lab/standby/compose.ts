/* Gitea as people run it: a folder, a named and an unnamed volume, a fixed port, a container_name, and health checks every 10 s. */

export type GiteaDatabase = 'postgres' | 'mariadb' | 'sqlite'

const LOGIN = {
  GITEA__database__NAME: 'gitea',
  GITEA__database__USER: 'gitea',
  GITEA__database__PASSWD: 'sesame',
}

const VARIANTS = {
  postgres: {
    port: 3000,
    environment: { ...LOGIN, GITEA__database__DB_TYPE: 'postgres', GITEA__database__HOST: 'db:5432' },
    db: {
      image: 'postgres:15-alpine',
      environment: {
        POSTGRES_USER: 'gitea',
        POSTGRES_PASSWORD: 'sesame',
        POSTGRES_DB: 'gitea',
        POSTGRES_INITDB_ARGS: '--data-checksums',
      },
      volumes: ['database:/var/lib/postgresql/data'],
      healthcheck: { test: 'pg_isready -h 127.0.0.1 -U gitea', interval: '10s' },
    },
  },
  mariadb: {
    port: 3001,
    environment: { ...LOGIN, GITEA__database__DB_TYPE: 'mysql', GITEA__database__HOST: 'db:3306' },
    db: {
      image: 'mariadb:10.11',
      environment: { MARIADB_USER: 'gitea', MARIADB_PASSWORD: 'sesame', MARIADB_DATABASE: 'gitea' },
      volumes: ['database:/var/lib/mysql'],
      healthcheck: {
        test: 'mariadb -h 127.0.0.1 -ugitea -psesame -e "select 1"',
        interval: '10s',
        start_period: '30s',
      },
    },
  },
  sqlite: {
    port: 3002,
    environment: {
      GITEA__database__DB_TYPE: 'sqlite3',
      GITEA__database__PATH: '/data/gitea/gitea.db',
      GITEA__database__SQLITE_JOURNAL_MODE: 'WAL',
    },
    db: null,
  },
} as const

export const DATABASES = Object.keys(VARIANTS) as readonly GiteaDatabase[]

/** Returns the Compose file of the project `name`, which answers at NAME.example.com. */
export function composeFile(name: string, database: GiteaDatabase, release: number, portOffset = 0): string {
  const { port, environment, db } = VARIANTS[database]
  const server = {
    image: 'gitea/gitea:1.25',
    container_name: name,
    restart: 'always',
    environment: {
      ...environment,
      RELEASE: String(release),
      GITEA__cache__ADAPTER: 'redis',
      GITEA__cache__HOST: 'redis://cache:6379/0',
      GITEA__security__INSTALL_LOCK: 'true',
      GITEA__server__ROOT_URL: `http://${name}.example.com/`,
    },
    volumes: ['./gitea:/data'],
    ports: [`${port + portOffset}:3000`],
    depends_on: {
      cache: { condition: 'service_started' },
      ...(db && { db: { condition: 'service_healthy' } }),
    },
    healthcheck: {
      test: 'wget -qO /dev/null http://127.0.0.1:3000/api/healthz',
      interval: '10s',
      start_period: '60s',
    },
    labels: {
      'traefik.enable': 'true',
      [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.example.com\`)`,
      [`traefik.http.services.${name}.loadbalancer.server.port`]: '3000',
    },
  }
  const cache = { image: 'redis:7-alpine', restart: 'always' }
  const services = { server, cache, ...(db && { db: { ...db, restart: 'always' } }) }
  return JSON.stringify({ services, ...(db && { volumes: { database: {} } }) }, null, 2)
}
