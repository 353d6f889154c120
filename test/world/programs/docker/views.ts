/* Containers as the API shows them. */

import { bitsOf } from '../../../../runtime/ipv4-subnets.ts'
import type { Container } from './container.ts'
import type { Engine } from './engine.ts'

/** The field `Status` of an inspection, and `State` of a list. */
function statusOf({ status, isRemoving, isRunning }: Container): string {
  return isRemoving && !isRunning ? 'removing' : status
}

/** The answer to `GET /containers/ID/json`. */
export function inspectionOf(engine: Engine, container: Container): object {
  const { status, run, health, argv } = container
  const Networks = networksOf(engine, container)
  return {
    Id: container.id,
    Name: `/${container.name}`,
    Created: container.createdAt,
    Path: argv[0],
    Args: argv.slice(1),
    Image: container.image.id,
    RestartCount: container.restartCount,
    State: {
      Status: statusOf(container),
      Running: container.isRunning,
      Paused: status === 'paused',
      Restarting: status === 'restarting',
      OOMKilled: false,
      Dead: status === 'dead',
      Pid: run?.process.pid ?? 0,
      ExitCode: container.exitCode,
      Error: container.error,
      StartedAt: container.startedAt,
      FinishedAt: container.finishedAt,
      ...(health && { Health: health }),
    },
    Config: container.config,
    HostConfig: container.hostConfig,
    Mounts: mountsOf(container),
    NetworkSettings: {
      Ports: run?.ports ?? {},
      IPAddress: container.attachments.get('bridge')?.address ?? '',
      Networks,
    },
  }
}

/** An entry of `GET /containers/json`. */
export function summaryOf(engine: Engine, container: Container): object {
  const { config, image, run } = container
  const Ports = Object.entries(run?.ports ?? {}).flatMap(([key, bindings]) => {
    const [port, Type] = key.split('/')
    const own = { PrivatePort: Number(port), Type }
    return (
      bindings?.map(({ HostIp, HostPort }) => ({ ...own, IP: HostIp, PublicPort: Number(HostPort) })) ?? own
    )
  })
  return {
    Id: container.id,
    Names: [`/${container.name}`],
    Image: engine.images.find(config.Image) === image ? config.Image : image.id,
    ImageID: image.id,
    Command: container.argv.join(' '),
    Created: Math.floor(Date.parse(container.createdAt) / 1000),
    Labels: container.labels,
    State: statusOf(container),
    Status: sentenceOf(container),
    Ports,
    HostConfig: { NetworkMode: container.hostConfig.NetworkMode },
    NetworkSettings: { Networks: networksOf(engine, container) },
    Mounts: mountsOf(container),
  }
}

/** The column `STATUS` of `docker ps`, with one duration for all. */
function sentenceOf({ status, exitCode, health }: Container): string {
  const check = health === null ? '' : ` (${health.Status.replace('starting', 'health: starting')})`
  return {
    created: 'Created',
    running: `Up 1 second${check}`,
    paused: 'Up 1 second (Paused)',
    restarting: `Restarting (${exitCode}) 1 second ago`,
    exited: `Exited (${exitCode}) 1 second ago`,
    dead: 'Dead',
  }[status]
}

function mountsOf({ mountPoints }: Container): object[] {
  return mountPoints.map((point) =>
    Object.fromEntries(Object.entries(point).filter(([field]) => /^[A-Z]/.test(field))),
  )
}

function networksOf({ networks }: Engine, { attachments }: Container): object {
  const entries = [...attachments].map(([name, { settings, address }]) => {
    const network = networks.find(name)
    const pool = address === '' ? undefined : network?.IPAM.Config[0]
    const { Aliases = null, Links = null, IPAMConfig = null } = settings
    const place = {
      IPAddress: address,
      Gateway: pool?.Gateway ?? '',
      IPPrefixLen: pool ? bitsOf(pool.Subnet) : 0,
    }
    return [
      name,
      { Aliases, Links, IPAMConfig, NetworkID: network?.Id ?? '', ...place, GlobalIPv6Address: '' },
    ]
  })
  return Object.fromEntries(entries)
}
