import { AGENT_COMMAND } from './agent-command.ts'
import { accessCommand } from './cli/commands/access.ts'
import { auditCommand } from './cli/commands/audit.ts'
import { completionCommand } from './cli/commands/completion.ts'
import { configCommand } from './cli/commands/config.ts'
import { contextCommand } from './cli/commands/context.ts'
import { cordonCommand, uncordonCommand } from './cli/commands/cordon.ts'
import { debugCommand } from './cli/commands/debug.ts'
import { devCommand } from './cli/commands/dev.ts'
import { doctorCommand } from './cli/commands/doctor.ts'
import { drainCommand } from './cli/commands/drain.ts'
import { engineCommand } from './cli/commands/engine.ts'
import { eventCommand } from './cli/commands/event.ts'
import { eventsCommand } from './cli/commands/events.ts'
import { forgetCommand } from './cli/commands/forget.ts'
import { initCommand } from './cli/commands/init.ts'
import { inviteCommand } from './cli/commands/invite.ts'
import { joinCommand } from './cli/commands/join.ts'
import { keygenCommand } from './cli/commands/keygen.ts'
import { keyringCommand } from './cli/commands/keyring.ts'
import { kvCommand } from './cli/commands/kv.ts'
import { leasesCommand } from './cli/commands/leases.ts'
import { forceLeaveCommand, leaveCommand } from './cli/commands/leave.ts'
import { lockCommand } from './cli/commands/lock.ts'
import { logsCommand } from './cli/commands/logs.ts'
import { maintCommand } from './cli/commands/maint.ts'
import { manCommand } from './cli/commands/man.ts'
import { membersCommand } from './cli/commands/members.ts'
import { raftCommand } from './cli/commands/raft.ts'
import { reconnectCommand } from './cli/commands/reconnect.ts'
import { reloadCommand } from './cli/commands/reload.ts'
import { resolveCommand } from './cli/commands/resolve.ts'
import { revokeCommand } from './cli/commands/revoke.ts'
import { rttCommand } from './cli/commands/rtt.ts'
import { servicesCommand } from './cli/commands/services.ts'
import { sessionCommand } from './cli/commands/session.ts'
import { settingsCommand } from './cli/commands/settings.ts'
import { setupCommand } from './cli/commands/setup.ts'
import { snapshotCommand } from './cli/commands/snapshot.ts'
import { statusCommand } from './cli/commands/status.ts'
import { tlsCommand } from './cli/commands/tls.ts'
import { txnCommand } from './cli/commands/txn.ts'
import { uiCommand } from './cli/commands/ui.ts'
import { validateCommand } from './cli/commands/validate.ts'
import { versionCommand } from './cli/commands/version.ts'
import { watchCommand } from './cli/commands/watch.ts'
import type { CommandEntry } from './cli/overview.ts'

/** The commands of the core, in the order of the help. Those of features follow in each group. */
export const CORE_COMMANDS: readonly CommandEntry[] = [
  {
    group: 'Get started',
    summary: 'Create a cluster on this host and start its agent',
    isDaily: true,
    build: initCommand,
  },
  {
    group: 'Get started',
    summary: 'Make this host a member of a cluster',
    isDaily: true,
    build: joinCommand,
  },
  {
    group: 'Get started',
    summary: 'Show hosts, leader, services and what is wrong',
    isDaily: true,
    build: statusCommand,
  },
  {
    group: 'Get started',
    summary: 'Print the line with which another host joins',
    isDaily: true,
    build: inviteCommand,
  },
  {
    group: 'Get started',
    summary: 'Arrange a host of a cluster for serving a site',
    isDaily: true,
    build: setupCommand,
  },
  { group: 'Get started', summary: 'Try a cluster of three on this machine', build: devCommand },
  { group: 'Get started', summary: 'Manage a cluster from this machine, through ssh', build: contextCommand },
  AGENT_COMMAND,
  {
    group: 'Inspect',
    summary: 'Say what is wrong and what to do about it',
    isDaily: true,
    build: doctorCommand,
  },
  { group: 'Inspect', summary: 'Open the web UI in your browser', isDaily: true, build: uiCommand },
  { group: 'Inspect', summary: 'List the nodes of the cluster', build: membersCommand },
  { group: 'Inspect', summary: 'Follow the events of nodes, services and leases', build: eventsCommand },
  { group: 'Inspect', summary: 'Show the latest log lines of an agent', build: logsCommand },
  { group: 'Inspect', summary: 'Follow a key, a service, nodes, checks or user events', build: watchCommand },
  { group: 'Inspect', summary: 'Estimate the round trip between two nodes', build: rttCommand },
  { group: 'Inspect', summary: 'Pack what a bug report needs', build: debugCommand },
  { group: 'Services', summary: 'List, register and deregister services', build: servicesCommand },
  { group: 'Services', summary: 'Put a node or a service into maintenance, or back', build: maintCommand },
  { group: 'Services', summary: 'Ask the DNS interface of an agent', build: resolveCommand },
  { group: 'Keys and locks', summary: 'Read and write the key-value store', build: kvCommand },
  { group: 'Keys and locks', summary: 'Run several operations on keys, all or none', build: txnCommand },
  { group: 'Keys and locks', summary: 'Run a command while holding a lock', build: lockCommand },
  { group: 'Keys and locks', summary: 'Create, renew and end sessions', build: sessionCommand },
  { group: 'Keys and locks', summary: 'Send and list user events', build: eventCommand },
  { group: 'Nodes', summary: 'Keep new traffic and leadership away from a node', build: cordonCommand },
  { group: 'Nodes', summary: 'Move traffic and leases off a node before it stops', build: drainCommand },
  { group: 'Nodes', summary: 'End the cordon or drain of a node', build: uncordonCommand },
  { group: 'Nodes', summary: 'Make an agent leave the cluster and end', build: leaveCommand },
  { group: 'Nodes', summary: 'Remove a host that is gone for good', build: forgetCommand },
  { group: 'Nodes', summary: 'Declare that a failed node has left', build: forceLeaveCommand },
  {
    group: 'Nodes',
    summary: 'Find the other members after all addresses have changed',
    build: reconnectCommand,
  },
  { group: 'Nodes', summary: 'Make an agent read its configuration again', build: reloadCommand },
  { group: 'Nodes', summary: 'Show and change the configuration of this node', build: configCommand },
  { group: 'Nodes', summary: 'Check a configuration file and its service files', build: validateCommand },
  { group: 'Cluster', summary: 'Show and change the settings of all nodes', build: settingsCommand },
  { group: 'Cluster', summary: 'Save, inspect and restore backups', build: snapshotCommand },
  { group: 'Cluster', summary: 'List and move leases', build: leasesCommand },
  { group: 'Cluster', summary: 'Inspect and change the consensus group', build: raftCommand },
  { group: 'Cluster', summary: 'Show or change the consensus backend: Raft or etcd', build: engineCommand },
  { group: 'Security', summary: 'Manage access control: tokens, policies and roles', build: accessCommand },
  { group: 'Security', summary: 'Show the audit log', build: auditCommand },
  { group: 'Security', summary: 'Manage the certificates of the HTTP API', build: tlsCommand },
  { group: 'Security', summary: 'Rotate the cluster key', build: keyringCommand },
  { group: 'Security', summary: 'Print a new cluster key', build: keygenCommand },
  { group: 'Security', summary: 'Put a lost or stolen host out for good', build: revokeCommand },
  { group: 'Other', summary: 'Print the version', build: versionCommand },
  { group: 'Other', summary: 'Print the completion script for a shell', build: completionCommand },
  { group: 'Other', summary: 'Write the man pages into a folder', build: manCommand },
]
