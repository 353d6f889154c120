import { copyFileSync } from 'node:fs'
import { debianRoot } from '../../real/hosts/debian-root.ts'
import type { Host } from '../../real/hosts/host.ts'
import type { Lab } from '../lab.ts'
import { onPath } from '../machines/docker-hosts.ts'
import { eventually } from '../scenes.ts'

/** A target of backups, and the name of the secret that it needs. */
export interface LabTarget {
  readonly address: string
  readonly secret?: 's3_keys' | 'sftp_key'
}

const ADDRESS = '10.0.0.60'
export const S3: LabTarget = { address: `s3:http://${ADDRESS}:8333/backups/home`, secret: 's3_keys' }
const SFTP_FOLDER = '/srv/sftp'
export const SFTP: LabTarget = { address: `sftp:store@${ADDRESS}:${SFTP_FOLDER}`, secret: 'sftp_key' }
const KEYS = { accessKey: 'LABACCESSKEY', secretKey: 'lab/secret+key' }
export const S3_VARIABLES = [`AWS_ACCESS_KEY_ID=${KEYS.accessKey}`, `AWS_SECRET_ACCESS_KEY=${KEYS.secretKey}`]
const IDENTITIES = [{ name: 'admin', credentials: [KEYS], actions: ['Admin', 'Read', 'Write', 'List'] }]
const SET_UP = `useradd -m -p '*' store; install -d -o store ${SFTP_FOLDER}
  ssh-keygen -q -t ed25519 -N '' -f /root/key; install -D -m 644 /root/key.pub /home/store/.ssh/authorized_keys
  mkdir /srv/s3; cat >/srv/s3.json
  systemd-run --unit seaweedfs /srv/weed server -dir=/srv/s3 -ip=127.0.0.1 -master.telemetry=false -volume.max=100 \
    -master.volumeSizeLimitMB=1024 -s3 -s3.config=/srv/s3.json -s3.ip.bind=${ADDRESS} -s3.port.iceberg=0`
const PUT = `curl -sS -m 10 -X PUT --aws-sigv4 aws:amz:us-east-1:s3 -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
  -u ${KEYS.accessKey}:${KEYS.secretKey} http://${ADDRESS}:8333/backups`

/** A fourth host on the switch, which runs sshd and SeaweedFS and is no member of the cluster. It stands for all that survives a wipe. */
export class Nas {
  static readonly #ofLab = new WeakMap<Lab, Nas>()
  readonly host: Host
  readonly secrets: Readonly<Record<NonNullable<LabTarget['secret']>, string>>
  /** The password of the repositories, as the cluster has last printed it. */
  password = ''

  private constructor(host: Host, privateKey: string) {
    this.host = host
    this.secrets = { s3_keys: `${S3_VARIABLES.join('\n')}\n`, sftp_key: `${privateKey}\n` }
  }

  /** Boots it at the first call for a lab. It ends with the lab. */
  static async of(lab: Lab): Promise<Nas> {
    const nas = Nas.#ofLab.get(lab) ?? (await Nas.#boot(lab))
    Nas.#ofLab.set(lab, nas)
    return nas
  }

  static async #boot({ network }: Lab): Promise<Nas> {
    const weed = onPath('weed')
    if (weed === undefined) throw new Error('needs weed on the PATH (conda-forge: seaweedfs)')
    const model = { layers: [await debianRoot(['openssh-server', 'restic'])], onDisk: ['/srv'] }
    const host = await network.boot('nas', { address: ADDRESS, gateway: '' }, model)
    copyFileSync(weed, `/proc/${host.pid}/root/srv/weed`)
    await host.must(SET_UP, JSON.stringify({ identities: IDENTITIES }))
    await eventually(
      'SeaweedFS takes objects',
      () => host.must(`${PUT}; ${PUT}/ready --fail-with-body -d ready`),
      120_000,
    )
    return new Nas(host, await host.must('cat /root/key'))
  }
}
