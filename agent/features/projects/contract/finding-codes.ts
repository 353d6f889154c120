import type { Wording } from '../../../../providers/projects/model/errors.ts'
import {
  advice,
  command,
  either,
  inCode,
  setTo,
  setting,
} from '../../../../providers/projects/spec/remedy.ts'
import type { FindingKind } from '../../../findings/catalog.ts'
import { findingsOf } from '../../../findings/finding.ts'

/** Hides a diagnostic finding while there is no Raft quorum: the replicated state is frozen then, and a host that seems down may only be cut off. */
const STALE = ['no-quorum'] as const

/** The catalogue of problems that `doctor` can report about projects and about the hosts that run them. */
const CODES = {
  'compose-missing': {
    check: 'projects',
    severity: 'fail',
    afterMs: 5000,
    dependsOn: ['docker-forbidden', 'docker-missing'],
    meaning:
      '`providers.docker.projects` is on, and the agent finds no Compose 2 or newer. The host gets no copies.',
    remedy:
      "Install Compose for all users; the agent notices it by itself. The package is `docker-compose` on Debian 13, `docker-compose-v2` on Ubuntu, and `docker-compose-plugin` in Docker's repository, which Debian 12 needs. Docker's snap does not work. Or set `providers.docker.projects: false`.",
  },
  'address-pools-used-up': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    meaning:
      'The networks on a host that runs projects have taken all of the address pools of Docker, which by default hold 31 networks. What runs goes on, but a project that needs a new network fails there.',
    remedy:
      'Remove unused networks on that host, which `docker network ls --filter dangling=true` lists: one is enough for 16 to 256 networks of projects. Or add a range to "default-address-pools" in its /etc/docker/daemon.json, and restart Docker.',
  },
  'project-address-missing': {
    check: 'projects',
    severity: 'fail',
    afterMs: 8000,
    dependsOn: STALE,
    meaning:
      'The host that runs a project does not have the address of `deploy --address`, so nothing of the project answers there.',
    remedy:
      'If another device answers for the address, take it from that device and out of the DHCP range, or give the project another address. If the agent lacks CAP_NET_ADMIN, run `sudo constellation setup --project-addresses` on that host.',
  },
  'project-address-udp': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A host cannot write the iptables rules for UDP at the address of a project. Answers may leave from another address, and a client that asks during a start may get no answers afterwards.',
    remedy:
      'Install the package `iptables` on that host, and check that its kernel has the modules `xt_socket` and `xt_CT`.',
  },
  'network-subnet-clash': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    meaning:
      'A network that spans hosts has addresses that a host cannot use: the host has another route to them, or they were given away while it was down. Containers of that network fail to start there, or do not reach other hosts.',
    remedy:
      'Stop all projects of the network with `sudo constellation projects stop`, and start them again. The network then gets a subnet that is free on all hosts. If `projects.network_range` overlaps your own networks, change it first. If the Compose file declares the subnet that overlaps, deploy with another one.',
  },
  'network-link-down': {
    check: 'projects',
    severity: 'fail',
    meaning:
      'The container that connects a network to other hosts does not work. The members of the network on this host reach no other host and resolve no outside names, and no new member starts.',
    remedy:
      'Find the container with `docker ps -a --filter label=io.constellation.link`, and read its log. It needs the capability NET_RAW. The agent keeps trying to replace it.',
  },
  'network-host-unreachable': {
    check: 'projects',
    severity: 'fail',
    meaning:
      'Two live hosts share a network, but their agents have had no connection for its packets for 30 s.',
    remedy:
      'Let each host reach the mesh port of the other, or set `mesh.behind_nat` on a host that cannot be reached. Check that both still run projects.',
  },
  'project-guard-kept': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'An earlier version of a project runs, and its labels define a password, an address list or a login differently from a later deploy. The later definition stays in force.',
    remedy:
      'Run `sudo constellation deploy FOLDER` with the definition that you want. For the earlier one, deploy the files that run, and confirm that.',
  },
  'project-port-closed': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'An earlier version of a project runs, and has no route. Its port stays closed, because it would bypass the login of a later version.',
    remedy: () =>
      advice`Run ${either('`sudo constellation deploy FOLDER --domain NAME --unpublish`', advice`a deploy with ${setting('domains', 'NAME')} and ${setting('unpublish')}`)} to serve it behind that login again, or ${either('`sudo constellation deploy FOLDER --no-unpublish`', advice`one with ${setTo('unpublish', false)}`, setTo('unpublish', false).fixes)} to open the port.`,
  },
  'project-port-behind': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A project publishes a port that is not forwarded, and a floating address is on another host. Clients that use that address do not reach the port.',
    remedy: () =>
      advice`Deploy the project with ${inCode(setting('forward'))} and the port, or give it its own address with ${inCode(setting('address'))}. If no client uses the floating address, deploy with a ${inCode(setting('forward'))} that leaves the port out, such as ${inCode(setTo('forward', ['none']))}.`,
  },
  'project-port-bound': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'Docker publishes a forwarded port on one address only, because of daemon.json or an option of its network. Connections to that port of the floating address fail.',
    remedy:
      'To open the port, write it as "0.0.0.0:PORT:PORT". To keep it closed, write its address in that place. Then deploy again.',
  },
  'project-port-clash': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'Two projects publish the same port. At the floating address it belongs to the project that had it first, so the clients of the other one cannot use that address. If neither forwards it, they reach whichever runs on the host of the address.',
    remedy: () =>
      advice`Publish another port in one of the projects. Or deploy the one whose clients do not use the floating address with a ${inCode(setting('forward'))} that leaves the port out.`,
  },
  'project-host-away': {
    check: 'projects',
    severity: 'fail',
    dependsOn: STALE,
    meaning:
      'A project is tied to a host by its data or by `--on`, and that host is away or runs no projects. Nothing starts elsewhere. This is a warning while other copies serve.',
    remedy:
      'Bring the host back. If it is lost for good, the finding has the `sudo constellation projects restore` or `move` that starts the project on another host.',
  },
  'project-takeover-waits': {
    check: 'projects',
    severity: 'fail',
    dependsOn: STALE,
    meaning:
      'The host of a project with a standby is away, and the standby does not take over by itself: the takeover is manual, the copy is too old or out of reach, or the standby could not start the project.',
    remedy: ({ group }: Names) =>
      advice`Bring the host back, which keeps all that has reached its disk. Or make sure that it is off, and run ${command`projects takeover ${group}`} to go on with the copy.`,
  },
  'project-holder-sick': {
    check: 'projects',
    severity: 'fail',
    dependsOn: STALE,
    meaning:
      'Docker or the disk has failed on the host that holds the lease of a project. The host keeps the lease until another host can take over and its own containers have certainly ended.',
    remedy:
      'On that host, read `journalctl -u docker` and `dmesg`, and run `sudo systemctl restart docker`. If that does not help, switch the host off, which ends its lease.',
  },
  'project-taken-over': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'The standby of a project has taken over. Unless its holder had shut down in order, it lacks the writes since its last copy. With `--confirm-writes`, an automatic takeover has lost no confirmed write. This is reported until the project has a standby again, and for ten minutes at most.',
    remedy: 'Bring the old host back. It becomes the standby, and keeps its unsent writes in a snapshot.',
  },
  'project-lacks-excluded': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A project is on another host than a folder or volume that is excluded from its standby. It sees only what its present host has under that name, and what it writes there stays on that host.',
    remedy: ({ group, host }: Names) =>
      advice`Move it back with ${command`projects move ${group} ${host}`}. If the host with the files is lost for good, \`forget\` that host and deploy again.`,
  },
  'project-excluded-writes': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A project has run on this host with an empty folder or volume in place of an excluded one, which has files now. The project no longer sees them, and no backup has them.',
    remedy:
      'Copy the files that you need to the host of the project, and then empty that folder or volume. The finding ends within a minute.',
  },
  'project-standby-missing': {
    check: 'projects',
    severity: 'warn',
    afterMs: 20_000,
    dependsOn: STALE,
    meaning:
      'The standby of a project is away, or no host can be the standby. The project would not survive the loss of its host.',
    remedy: () =>
      advice`Bring the standby back, or add a host with \`sudo constellation setup --projects\`. Another host is filled after five minutes, unless you chose the standby with ${inCode(setting('standbyOn'))}.`,
  },
  'project-standby-same-zone': {
    check: 'projects',
    severity: 'warn',
    afterMs: 60_000,
    dependsOn: STALE,
    meaning:
      'A project and its standby are in the same zone, although a host of another zone could be the standby.',
    remedy: () =>
      advice`Deploy the project again with ${inCode(setting('standbyOn'))} and a host of another zone. To keep the present standby, name that instead.`,
  },
  'project-standby-lagging': {
    check: 'projects',
    severity: 'warn',
    afterMs: 10_000,
    dependsOn: STALE,
    meaning:
      "The standby of a project is up, but has no copy of the holder's data from the last 30 seconds. No automatic takeover is possible until it has caught up.",
    remedy: ({ name }: Names) =>
      advice`Check the disks of both hosts and the network between them; ${command`projects ${name}`} says why it lags. Or deploy with ${inCode(setting('standbyOn'))} to choose another host.`,
  },
  'project-standby-unfit': {
    check: 'projects',
    severity: 'warn',
    afterMs: 5000,
    dependsOn: STALE,
    meaning:
      'The standby of a project could not start it: it lacks an image, a port, a device, a path, a network or room, or a switchover to it has failed. It does not take over by itself.',
    remedy: ({ name, group, host }: Names) =>
      advice`Mend that on the standby, which checks again by itself, or deploy with ${inCode(setting('standbyOn'))} to choose another host. After a failed switchover, ${command`projects move ${group} ${host}`} tries again, and ${command`projects start ${name}`} arms the standby without a try.`,
  },
  'project-writes-unconfirmed': {
    check: 'projects',
    severity: 'warn',
    afterMs: 30_000,
    dependsOn: STALE,
    meaning:
      'A project has `--confirm-writes`, but its standby may lack writes that were answered, because it is being filled or was too slow. No automatic takeover is possible until it has caught up.',
    remedy: () =>
      advice`This ends by itself when the standby keeps up. If it lasts, check the disks of both hosts and the network between them, or deploy with ${inCode(setting('standbyOn'))} to choose another host.`,
  },
  'project-writes-blocked': {
    check: 'projects',
    severity: 'fail',
    afterMs: 5000,
    meaning:
      'The holder of a project with `--confirm-writes` acknowledges no writes. Its standby does not confirm them, and it needs a quorum to go on alone. Reads are answered as long as the project runs.',
    remedy: 'Bring back the standby and the voters that `constellation status` names.',
  },
  'project-data-diverged': {
    check: 'projects',
    severity: 'fail',
    meaning:
      'Another host or a backup has writes that the holder of a project lacks, for example because the holder was set back to a snapshot of its virtual machine. The project stops until you choose.',
    remedy: ({ group }: Names) =>
      advice`${command`projects takeover ${group}`} goes on with the other host's data, and ${command`projects restore ${group} --backup ID`} with the backup. The finding also has the command for the data of the holder. Either choice keeps the other data.`,
  },
  'project-unsent-writes': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A host has writes that it had not sent to the standby before a takeover, or that a restore has left out. They are kept in a snapshot until you delete it, and are never merged. After an automatic takeover with `--confirm-writes`, they are writes that were not covered or never answered.',
    remedy: ({ group, host }: Names) =>
      advice`Look for files that you miss in the folder that ${command`projects snapshots ${group}`} shows, and then delete the snapshot with that command's \`--delete ID\`. To replace the present data with it, run ${command`projects move ${group} ${host}`} and then ${command`projects restore ${group} --backup ID`}.`,
  },
  'project-pool-tight': {
    check: 'projects',
    severity: 'warn',
    meaning:
      "The pool of a project cannot grow, because the host's disk is nearly full. Old snapshots are deleted first, then copying stops, and finally the application's writes fail.",
    remedy:
      'Free space on the disk that holds `projects.data_dir` on that host. Deleted data and snapshots take room until `sudo constellation projects data --delete trash` empties the trash. The pool then grows by itself.',
    commands: ['projects data --delete trash'],
  },
  'project-pool-failing': {
    check: 'projects',
    severity: 'fail',
    dependsOn: ['docker-forbidden', 'docker-missing'],
    meaning:
      "The host that runs a project cannot mount or maintain the project's pool, or cannot create snapshots in it.",
    remedy: ({ group }: Names) =>
      advice`Check the disk and the kernel log of that host. If the pool is damaged, ${command`projects takeover ${group}`} goes on with the copy on the standby.`,
  },
  'project-no-data': {
    check: 'projects',
    severity: 'fail',
    meaning:
      'A host does not start its copy, because data that it should have are missing, were deleted and created again, were left behind by a move, or are older than a backup of them.',
    remedy: ({ name, group, host }: Names) =>
      advice`Run ${command`projects ${name}`}, which says which data, and how to go on with newer ones on another host. If they are missing and you have made backups, ${command`projects restore ${group}`} brings back the newest backup. To put them back by hand, run ${command`projects stop ${name}`}, so that it does not start on a part of them, copy them, and run ${command`projects start ${name}`}. A volume or a folder such as \`./data\` that you have created anew also needs ${command`projects move ${group} ${host} --existing`}. To begin without them: ${command`projects move ${group} ${host} --empty`}.`,
  },
  'project-files-missing': {
    check: 'projects',
    severity: 'fail',
    afterMs: 5000,
    dependsOn: [...STALE, 'catching-up', 'secrets-locked'],
    meaning:
      'The files of the current version of a project, or the value of one of its secrets, were left out by a restore, or no cluster key opens them. Containers that run go on, but no host can create one. This is a warning for a stopped project, and if only the variables and logins for its source are missing.',
    remedy:
      'Set the secrets of the project with `sudo constellation secrets set NAME`, and deploy it again. If you have the cluster key of the snapshot, and it was not stolen, you can instead repeat the restore with `--old-key-file`.',
    commands: ['secrets set NAME'],
  },
  'project-copies-missing': {
    check: 'projects',
    severity: 'warn',
    afterMs: 20_000,
    dependsOn: STALE,
    meaning:
      'Fewer copies of a project run than should, and no host takes the others. This is a failure if none serves.',
    remedy: ({ group }: Names) =>
      advice`Bring a host back, end its cordon, or add one with \`sudo constellation setup --projects\`. Or ask for fewer copies with ${command`projects scale ${group} COPIES`}.`,
  },
  'project-copy-sick': {
    check: 'projects',
    severity: 'warn',
    afterMs: 10_000,
    dependsOn: ['docker-forbidden', 'docker-missing'],
    meaning:
      'A container of a copy is unhealthy or keeps ending, a copy could not start, or a spare host could not get or did not admit the images. The host goes on trying. This is a failure if no copy serves.',
    remedy: ({ name }: Names) =>
      advice`Read what the containers print with ${command`projects logs ${name}`}. ${command`projects ${name}`} shows the state of each copy.`,
  },
  'project-out-of-memory': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'The kernel has killed a process in a container for lack of memory. This is reported for an hour, or until the container is replaced.',
    remedy: ({ name }: Names) =>
      advice`Raise \`mem_limit\` and deploy again, or make the application use less. ${command`projects top ${name}`} shows the memory and its limit. Without a limit, the host itself lacks memory.`,
  },
  'project-restart-loop': {
    check: 'projects',
    severity: 'warn',
    afterMs: 10_000,
    meaning:
      'A container has restarted three times within ten minutes, after crashes or failed health checks. One that keeps ending within seconds of its start is reported as `project-copy-sick` instead.',
    remedy: ({ name }: Names) =>
      advice`Read why it ends in ${command`projects logs ${name}`}. If a new version is the cause, run ${command`projects rollback ${name}`}.`,
  },
  'project-route-failing': {
    check: 'projects',
    severity: 'warn',
    dependsOn: ['no-server', 'server-unreachable', 'server-failing'],
    meaning:
      'The copies of a project count as healthy, but a route has answered with 5xx for a minute or more: at least 20 times, and to a tenth of the requests through one Traefik in five minutes. This ends after a minute without such an answer.',
    remedy: ({ name }: Names) =>
      advice`Read what the containers print with ${command`projects logs ${name}`}. ${command`projects top ${name}`} shows when it began.`,
  },
  'project-disk-filling': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    meaning:
      "The disk of Docker's data or of `projects.data_dir` has less than 10% and less than 5 GB free, or has filled for an hour at a rate that leaves less than 12 hours. Below 2% and 256 MB this is a failure.",
    remedy:
      'Delete what you do not need: `constellation projects top` shows the data of each project, and `docker system df` the images. Deleted data take room until `sudo constellation projects data --delete trash` empties the trash. Or enlarge the disk, or move a project with `sudo constellation projects move`.',
    commands: ['projects top', 'projects data --delete trash'],
  },
  'project-dependency-failing': {
    check: 'projects',
    severity: 'fail',
    afterMs: 10_000,
    dependsOn: STALE,
    meaning:
      'Copies of a group are unhealthy or wait, while a service that they need in another group does not serve. It takes the place of `project-copy-sick` for them, and is a warning while one of them serves.',
    remedy: ({ name }: Names) =>
      advice`Repair the service that is needed. ${command`projects ${name}`} says what is wrong with it.`,
  },
  'project-version-failed': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'The newest version of a project did not get healthy, crashed within a minute of its update, or has broken a domain. It was rolled back, unless the finding says that it still runs. This is told until the next version or a deploy of the files that run, and for a day at most, unless a changed secret is still not in use. It is a failure if no version has ever run.',
    remedy: ({ name }: Names) =>
      advice`Read why in ${command`projects history ${name}`}, correct that, and deploy again.`,
  },
  'project-behind-source': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A project follows a source whose newest revision was refused, or did not get healthy. What ran before runs on.',
    remedy: ({ name }: Names) =>
      advice`Correct the files and push again; ${command`projects ${name}`} says what was wrong. If the cause lay elsewhere, repeat \`sudo constellation deploy --from\`.`,
  },
  'project-settings-unread': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'The source that a project follows has `x-constellation` in a file that the project does not read.',
    remedy:
      'Move the key into a Compose file that is read, or list the file in COMPOSE_FILE or with `sudo constellation deploy --from … -f`. If it is meant for another deploy, keep it in another folder.',
  },
  'project-stuck': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A step of a rollout or a move takes far longer than it should, or a removal waits for a host that is away.',
    remedy: ({ name }: Names) =>
      advice`See which host it waits for with ${command`projects ${name}`}. The finding says how to give it up.`,
  },
  'project-unpromoted': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A deploy with `--canary` or `--keep-old` has waited for a day. Until it ends there is no other deploy, and no changed secret arrives.',
    remedy: ({ name }: Names) =>
      advice`Run ${command`projects promote ${name}`} or ${command`projects rollback ${name}`}.`,
  },
  'project-canary-stalled': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A deploy with `--canary` and `--step` has been unable to advance for 15 minutes, as with too few requests or without the metrics of a Traefik. Both versions keep their shares, and there is no other deploy.',
    remedy: ({ name }: Names) =>
      advice`Provide what it waits for, or decide yourself: run ${command`projects promote ${name}`} or ${command`projects rollback ${name}`}.`,
  },
  'project-plain-compose': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'Somebody has run `docker compose up` or `run` under the name of a deployed project. Compose replaces the live containers, and the agent then puts its own back. On a host of the project the finding stays for an hour, or until the next version or a restart of the agent.',
    remedy: ({ name, job }: Names) =>
      advice`Use ${command`projects run ${name} ${job} -- COMMAND`} or \`sudo constellation deploy\` instead, or hand the project back to Compose with ${command`projects release ${name}`}. Remove leftover containers with \`docker rm -f\`.`,
  },
  'project-mount-in-pool': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'Another file system is mounted within the data of a project with a standby. No snapshot has its files, so a takeover would start without them. Moves, restores and `--no-standby` are refused meanwhile.',
    remedy: () =>
      advice`Unmount it and mount it outside the data. Then give it a mount of its own in the Compose file, and deploy with ${inCode(setting('standbyExclude'))} for that path, or declare it \`shared\`.`,
  },
  'project-folder-unseen': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A container outside of projects has mounted a folder of a project with a standby before the agent had mounted the pool there, as after a reboot. It sees an empty folder for as long as it runs, so a backup that it makes is empty.',
    remedy:
      'Restart that container. The agent does that itself if the container has a restart policy, and does not write to a folder above.',
  },
  'project-name-taken': {
    check: 'projects',
    severity: 'warn',
    afterMs: 90_000,
    meaning:
      "A folder or volume that the Compose file names has other data than the project's, or something else uses it. The project does not see what you write there, and a backup of it lacks the project's data.",
    remedy: ({ name }: Names) =>
      advice`Rename that file or folder, or remove that volume once nothing needs it. Within a minute, the name then leads to the live data, which ${command`projects data ${name}`} lists. Then write again what the project should see, such as an exported certificate.`,
  },
  'project-visitors-mixed': {
    check: 'projects',
    severity: 'fail',
    meaning:
      'Two services with domains have the same name in Traefik, as `web` has in the projects `my_shop` and `my-shop`, so each answers visitors of the other. A deploy prevents this, but a version from an old release, a rollback or a restore can have such a name.',
    remedy: 'Deploy one of the two projects again, which gives its service a name of its own.',
  },
  'project-data-separated': {
    check: 'projects',
    severity: 'warn',
    meaning:
      "Two projects mounted the same volume or folder until one of them was restored on another host, or taken over. They no longer see each other's writes.",
    remedy: ({ name }: Names) =>
      advice`After a takeover, move ${name} back, and the other project starts again. Otherwise choose the copy that stays, and add the files that it lacks with \`sudo constellation projects cp\`. Then move the other project to its host, with \`sudo constellation projects move --rejoin\`.`,
  },
  'project-value-kept': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'An address or the meta of a host has changed. A copy keeps the earlier value, because the place of its data depends on it, or because it cannot run with the new one.',
    remedy: ({ name }: Names) =>
      advice`Give the host its earlier value again. To use a new path, run ${command`projects remove ${name}`}, which keeps the data, move the data there, and deploy again.`,
  },
  'project-update-failed': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'The images of an automatic update were not admitted, did not get healthy, or have broken a domain. It is a failure while the old version is not healthy either, as after a migration of the data. Otherwise it ends after a day.',
    remedy: ({ name }: Names) =>
      advice`See why with ${command`projects logs ${name}`}. These images are not tried again, but later ones are.`,
  },
  'project-update-postponed': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'Three attempts at an automatic update have ended before a new container started, as when the backup or the pull fails. The old version runs, and the attempts go on.',
    remedy: ({ name }: Names) =>
      advice`Remove the cause that ${command`projects outdated ${name}`} names, or deploy with a longer window or with ${inCode(setTo('autoUpdate', null))}.`,
  },
  'project-image-check-failing': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A registry has not told the digest of a tag six times in a row, which takes the daily check more than a day.',
    remedy: ({ name }: Names) =>
      advice`If the login has expired, run \`docker login\` and deploy again. Then run ${command`projects outdated ${name} --check`}. Setting \`projects.image_check\` to \`off\` ends the checks.`,
  },
  'project-backup-failed': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'The last backup of a project to one of its targets has failed. A scheduled backup is retried after a minute, and then at growing intervals.',
    remedy: ({ name }: Names) =>
      advice`Correct the cause, unless the backup was only interrupted, and run ${command`projects backup ${name}`}. ${command`projects backups ${name}`} says why it failed, and when the next attempt is.`,
  },
  'project-backup-overdue': {
    check: 'projects',
    severity: 'warn',
    afterMs: 30_000,
    dependsOn: STALE,
    meaning:
      'A scheduled backup of a project is late by more than its interval (at least two minutes, at most two hours), or has run for 12 hours.',
    remedy: ({ name }: Names) =>
      advice`See what it waits for with ${command`projects backups ${name}`}. It starts by itself once that has ended.`,
  },
  'project-backup-unverified': {
    check: 'projects',
    severity: 'warn',
    afterMs: 30_000,
    dependsOn: STALE,
    meaning:
      'The newest backup of a project could not be restored, or did not get healthy although an earlier one did, or its scheduled verification is overdue.',
    remedy: ({ name }: Names) =>
      advice`See why with ${command`projects backups ${name}`}. If the backup is at fault, correct that and create a new one. Then run ${command`projects backup ${name} --verify`}. If no host has room for a copy, \`--verify-every never\` turns verifications off.`,
  },
  'project-backup-unreadable': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'The repository of a project has vanished, no longer opens, lacks the last backup, or has been out of reach for 15 minutes. Each is checked twice an hour. The loss of the host with the only backups counts at once.',
    remedy: ({ name }: Names) =>
      advice`Bring back its host, its disk or its keys. If the backups are lost, begin anew with ${command`projects backup ${name} --to TARGET`}, and drop a former target with \`--remove\`.`,
  },
  'project-backup-unscheduled': {
    check: 'projects',
    severity: 'warn',
    afterMs: 600_000,
    meaning:
      'A project was restored from a backup of an earlier release, which does not say how often backups ran or how long they were kept.',
    remedy: ({ name }: Names) =>
      advice`Once the old cluster is off, run ${command`projects backup ${name} --every 1d`}. To back up only on request, give \`--every never\`.`,
  },
  'project-backup-taken-over': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'Another cluster owns the repository of a project, or that of the cluster, because it has restored from there or was told to take it over. This cluster writes no more backups to that target.',
    remedy: ({ name }: Names) =>
      advice`If this cluster is still in use, take the target back with ${command`projects backup ${name} --to TARGET --take-over`}, or choose another. Otherwise drop it with \`--remove\`.`,
  },
  'project-backup-incomplete': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'A project with backups has data that `--standby-exclude` keeps out of its pool. Backups read the pool, so none has those data.',
    remedy: ({ name }: Names) =>
      advice`If the data need no backup, name them with ${command`projects backup ${name} --exclude PATH`}, or under \`exclude\` in the file. To back them up, deploy with ${inCode(setTo('standby', false))}, and then with a standby that includes them, or without one.`,
  },
  'project-backup-same-host': {
    check: 'projects',
    severity: 'warn',
    meaning:
      'All backup targets of a project name the host that has its data, for example after a move. The loss of that host would destroy both.',
    remedy: ({ name }: Names) =>
      advice`Add a target elsewhere with ${command`projects backup ${name} --to TARGET`}, or move the project.`,
  },
  'cluster-backup-failed': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    meaning:
      'The last backup of the cluster to one of its targets has failed. A scheduled backup is retried after a minute, and then at growing intervals.',
    remedy:
      '`sudo constellation snapshot backups` says why. Correct that, and run `sudo constellation snapshot backup`.',
    commands: ['snapshot backup'],
  },
  'cluster-backup-unreadable': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    dependsOn: STALE,
    meaning:
      'The repository of the cluster has vanished, no longer opens, lacks the last backup, or has been out of reach for 15 minutes.',
    remedy:
      'Bring back its host, its disk or its keys. If the backups are lost, begin anew with `sudo constellation snapshot backup --to TARGET`.',
  },
  'cluster-backup-overdue': {
    check: 'projects',
    severity: 'warn',
    endangersProjects: true,
    afterMs: 30_000,
    dependsOn: STALE,
    meaning:
      'A scheduled backup of the cluster is late by more than its interval (at least two minutes, at most two hours), or has run for 12 hours.',
    remedy:
      '`sudo constellation snapshot backups` says what it waits for. It needs a host that runs projects.',
  },
  'project-job-failed': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A run of a scheduled job has ended with an error, has reached its time limit, or was interrupted. It is not repeated. The finding stays until a later run succeeds, and for at least 15 minutes unless that run was requested.',
    remedy: ({ name, job }: Names) =>
      advice`Read the runs and the log with ${command`projects jobs ${name} ${job}`}. With \`--now\`, that command runs the job again.`,
  },
  'project-job-missed': {
    check: 'projects',
    severity: 'warn',
    dependsOn: STALE,
    meaning:
      'A scheduled job is five minutes late, or its next time has come before it could run. The finding ends like `project-job-failed`.',
    remedy: ({ name, job }: Names) =>
      advice`See which times were missed and why with ${command`projects jobs ${name} ${job}`}. With \`--now\`, that command runs the job.`,
  },
  'project-unknown': {
    check: 'projects',
    severity: 'warn',
    afterMs: 30_000,
    dependsOn: [...STALE, 'catching-up', 'no-leader'],
    meaning:
      'A host has containers of a project that the cluster has no record of, as after the restore of an older snapshot. They are left running, and nothing replaces or updates them. One with a secret or a lease cannot start again.',
    remedy: ({ name }: Names) =>
      advice`Deploy the project again, which takes over its containers and data. Or end it on that host with \`docker compose -p ${name} down\`, which keeps its volumes.`,
  },
} as const

type Code = keyof typeof CODES

/** The names to fill into the commands that a finding suggests. `group` is `PROJECT/SERVICE` in a split project, and else the project's name. */
type Names = Readonly<Record<'name' | 'group' | 'host' | 'job', string>>
const PLACEHOLDERS: Names = { name: 'NAME', group: 'NAME', host: 'HOST', job: 'SERVICE' }

/** Returns the default remedy for a diagnostic finding's code. A project or host name that is not given stays a placeholder. */
export function remedyOf(code: Code, names: Partial<Names> = {}): Wording {
  const { remedy } = CODES[code]
  return typeof remedy === 'string' ? remedy : remedy({ ...PLACEHOLDERS, ...names })
}

/** The codes of the diagnostic findings about projects, as the reference documentation and `doctor` explain them. */
export const PROJECT_CODES = Object.fromEntries<FindingKind>(
  Object.entries(CODES).map(([code, kind]) => [
    code,
    {
      ...kind,
      // The remedy is built lazily, because naming a setting in it loads the table of settings, which an idle agent does not need.
      get remedy() {
        return String(remedyOf(code as Code))
      },
    },
  ]),
) as Readonly<Record<Code, FindingKind>>

/** Creates a diagnostic finding that is not tied to a single project. */
export const finding = findingsOf(PROJECT_CODES)
