/* The yardstick for a move: the same Gitea under plain Compose, on the same engine. */
import type { Host } from '../../real/hosts/host.ts'
import { PROJECTS_DIR } from '../lab.ts'
import { nowMs } from '../machines/visitor.ts'
import { composeFile } from '../standby/compose.ts'

/** This is on a disk, as the pools are. */
const FOLDER = `${PROJECTS_DIR}/.plain`
const COMPOSE = `docker compose -p plain -f ${FOLDER}/compose.yaml`
const PORT = 3100

/** Gives plain Compose the file, the images and a copy of the data of a Gitea with PostgreSQL that runs on this host. */
export async function copyToPlain(host: Host, project: string): Promise<void> {
  const file = JSON.parse(composeFile('plain', 'postgres', 0))
  const containers = { server: project, db: `${project}-db-1`, cache: `${project}-cache-1` }
  for (const [service, name] of Object.entries(containers))
    file.services[service].image = (await host.must(`docker inspect -f {{.Config.Image}} ${name}`)).trim()
  Object.assign(file.services.server, { ports: [`${PORT}:3000`], labels: {} })
  await host.must(`mkdir -p ${FOLDER}/gitea; cat >${FOLDER}/compose.yaml`, JSON.stringify(file))
  await host.must(`docker cp ${project}:/data - | tar -xC ${FOLDER}/gitea --strip-components 1 --numeric-owner
    ${COMPOSE} up -d db
    until docker exec plain-db-1 pg_isready -h 127.0.0.1; do sleep 1; done
    docker exec ${containers.db} pg_dump -U gitea >${FOLDER}/dump
    docker exec -i plain-db-1 psql -q1 -U gitea -v ON_ERROR_STOP=1 <${FOLDER}/dump
    ${COMPOSE} down; sync`)
}

/**
 * Times `up` until Gitea answers, and `down`. In this order nothing of it runs during a move.
 * @returns both together, and the part between the starts of PostgreSQL and of Gitea, in which Compose waits for a health check
 */
export async function timePlain(host: Host): Promise<{ readonly downMs: number; readonly waitMs: number }> {
  const timed = async (command: string): Promise<number> => {
    const begunMs = nowMs()
    await host.must(command)
    return nowMs() - begunMs
  }
  const startOf = async (name: string): Promise<number> =>
    Date.parse(await host.must(`docker inspect -f {{.State.StartedAt}} ${name}`))
  const upMs = await timed(
    `${COMPOSE} up -d; until curl -fs 127.0.0.1:${PORT}/api/healthz; do sleep 0.2; done`,
  )
  const waitMs = (await startOf('plain')) - (await startOf('plain-db-1'))
  return { downMs: upMs + (await timed(`${COMPOSE} down`)), waitMs }
}
