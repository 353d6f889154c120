// @long: run by `npm run test:long`

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../until.ts'
import { PYTHON } from '../clients/programs.ts'
import { clusterTest } from '../cluster.ts'
import { runCommand } from '../command.ts'
import { ask } from '../http.ts'
import { close, home, lacking, recipe, serve } from './recipes.ts'

/** As root, Nomad's client would change the cgroups and mounts of this machine. */
const UNPRIVILEGED = process.getuid?.() === 0 ? ['unshare', '--map-user=65534', '--map-group=65534'] : []
/** It must not ask the metadata address of any cloud, nor an engine of this machine. */
const CLIENT = `client {
  enabled = true
  network_interface = "lo"
  cpu_total_compute = 1000
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,vault"
    "driver.allowlist" = "raw_exec"
  }
}
plugin "raw_exec" {
  config { enabled = true }
}`

const job = (port) => `job "shop" {
  group "shop" {
    network {
      port "http" { static = ${port} }
    }
    service {
      name = "shop"
      port = "http"
      check {
        type = "http"
        path = "/colour"
        interval = "1s"
        timeout = "5s"
      }
    }
    task "shop" {
      driver = "raw_exec"
      config {
        command = "timeout"
        args = ["200", "${PYTHON}", "-m", "http.server", "-b", "127.0.0.1", "-d", "local", "${port}"]
      }
      template {
        data = "{{ key \\"shop/colour\\" }}"
        destination = "local/colour"
        change_mode = "noop"
      }
    }
  }
}`

const options = { nodes: 3, timeoutMs: 240_000, skip: await lacking('nomad') }
clusterTest('Nomad finds its server, registers a job and fills its template', options, async (t, cluster) => {
  const { operator, token } = await close(cluster, 'Nomad')
  const [n1, n2, n3] = cluster.agents
  const start = async (name, agent, role) => {
    const [http, rpc, serf] = [await cluster.freePort(), await cluster.freePort(), await cluster.freePort()]
    const { cwd, env } = home(
      cluster,
      name,
      'nomad.hcl',
      `${recipe('Nomad', agent)}
      name = "${name}"
      data_dir = "${join(cluster.folder, name, 'data')}"
      bind_addr = "127.0.0.1"
      disable_update_check = true
      ports { http = ${http}, rpc = ${rpc}, serf = ${serf} }
      advertise { http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }
      ${role}`,
    )
    const command = [...UNPRIVILEGED, 'nomad', 'agent', '-config=nomad.hcl']
    serve(t, command, { cwd, env: { ...env, CONSUL_HTTP_TOKEN: token } })
    return { cwd, env: { ...env, NOMAD_ADDR: `http://127.0.0.1:${http}` } }
  }
  const passing = (name) => n3.json(`/v1/health/service/${name}?passing`)
  const within = 90_000

  const server = await start('server', n1, 'server { enabled = true, bootstrap_expect = 1 }')
  await until(async () => (await passing('nomad')).length === 3, { within, why: 'the server is registered' })
  const nomad = async (...args) => {
    const { code, out, err } = await runCommand('nomad', args, { ...server, timeoutMs: 60_000 })
    if (code !== 0) throw new Error(out + err)
    return out
  }
  // A client that comes before the server can sign its identity waits half a minute.
  await until(async () => /active/.test(await nomad('operator', 'root', 'keyring', 'list')), { within })
  await start('client', n2, CLIENT)
  await until(async () => (await passing('nomad-client')).length === 1, {
    within,
    why: 'the client has a server',
  })

  const port = await cluster.freePort()
  const shows = (colour) =>
    until(async () => (await ask(port, '/colour')).text === colour, {
      within,
      why: `the task shows ${colour}`,
    })
  await n3.put('shop/colour', 'green')
  writeFileSync(join(server.cwd, 'shop.hcl'), job(port))
  await nomad('job', 'run', '-detach', 'shop.hcl')
  await shows('green')
  const instance = await until(async () => (await passing('shop'))[0], { within })
  t.match(instance, { Node: { Node: 'n2' }, Service: { Port: port } })
  await n3.put('shop/colour', 'blue')
  await shows('blue')

  await nomad('job', 'stop', '-detach', 'shop')
  await until(async () => (await n3.json('/v1/catalog/service/shop')).length === 0, { within })
  t.same(await operator.recorded('denied'), [])
})
