/* The files of the contract of Compose. */

/** Uses each form that the fake reads. */
export const FILES = {
  '.env': "\uFEFFTAG=7\nQUOTED='to$ken$$ü'\n",
  'web.env': '# A comment\nexport E=1\nF="a b $E"\nG=$GIVEN # too\nB=beaten\nEMPTY=\n',
  'compose.yaml': `
x-constellation: { given: "\${GIVEN}" }
x-usual: &usual { restart: always }
services:
  web:
    <<: *usual
    image: app:\${TAG:-1}
    command: serve --port "80 81" $$HOME
    entrypoint: [a, b]
    environment: [GIVEN, B=2, UNSET, "D=\${NONE-\${TAG}}x\${TAG:+y}$NONE", Q=$QUOTED, P=$COMPOSE_PROJECT_NAME]
    env_file: [web.env, { path: none.env, required: false }]
    labels: [a=b=c, bare]
    ports: ["8080:80", "127.0.0.1:53:53/udp", 90, "127.0.0.1::91", { target: 1, published: 2 }]
    expose: [80]
    volumes:
      - data:/data
      - ./x:/x:ro
      - /anonymous
      - /srv/a:/a/
      - { type: bind, source: ./y, target: /y }
      - { type: bind, source: ./z, target: /z, read_only: false, bind: { create_host_path: true } }
      - { type: bind, source: ./w, target: /w, bind: { create_host_path: false } }
      - { type: tmpfs, target: /t }
      - { type: volume, source: outer, target: /o, volume: { nocopy: true } }
    depends_on: [db]
    links: ["db:database", "side"]
    healthcheck: { test: check it, interval: 90s, timeout: 500ms, retries: 2, start_period: 1m }
    stop_grace_period: 3s
    secrets: [key, { source: token, target: t, mode: 0400, uid: "5" }, known]
    configs: [inline]
    deploy:
      replicas: 2
      update_config: { order: stop-first, parallelism: 1, failure_action: continue }
      restart_policy: { condition: on-failure, max_attempts: 2 }
      resources: { limits: { memory: 64m, cpus: "0.5" } }
    x-constellation: { dropped: true }
    tmpfs: /tmp
    mem_limit: 64m
    dns: 10.0.0.53
    extra_hosts: ["a:10.0.0.9"]
  db:
    image: app
    container_name: db
    networks: { back: { aliases: [store] }, outer: }
    depends_on: { job: { condition: service_completed_successfully }, side: { condition: service_started, restart: false } }
    healthcheck: { disable: true }
    environment: { N: 1, T: true, U: }
  job: { image: app, network_mode: "service:side", restart: "no" }
  reader: { image: app, volumes_from: [side], deploy: { replicas: 1 } }
  side: { image: app, networks: [back], scale: 1, profiles: [on] }
  off: { image: app, profiles: [off] }
networks:
  back: { internal: true, driver_opts: { mtu: 1400 }, ipam: { config: [{ subnet: 10.9.0.0/24 }] } }
  outer: { external: true }
  unused:
volumes: { data: , unused: , outer: { external: true, name: other } }
secrets: { key: { file: ./key }, token: { environment: GIVEN }, known: { external: true } }
configs: { inline: { content: "costs $$5 and \${GIVEN}" } }
`,
  'outer.yaml': 'include: [inner.yaml]\nservices: { a: { image: app, volumes: [kept:/kept] } }',
  'inner.yaml': 'services: { b: { image: "app:$TAG", env_file: web.env } }\nvolumes: { kept: }',
  'override.yaml': `
services:
  web: { entrypoint: [c], environment: { B: 3 }, ports: ["8081:80", 90], volumes: ["./other:/x"], healthcheck: { test: [CMD, x] } }
`,
}

/** Services that Compose refuses. */
export const REFUSED: readonly object[] = [
  { image: `\${NONE?name it}` },
  { image: 'app', command: [`\${NONE:?}`] },
  { image: 'app', depends_on: ['none'] },
  { image: 'app', networks: ['none'] },
  { image: 'app', volumes: ['none:/data'] },
  { image: 'app', secrets: ['none'] },
  { image: 'app', env_file: 'none.env' },
]
