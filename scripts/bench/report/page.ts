const HEAD = `# Benchmarks

Constellation beside etcd, serf, ssh and HAProxy on one machine. \`npm run bench\` writes this page, and \`npm run bench -- PART\` writes one
section of it; \`--help\` lists the options. It needs Linux and Debian's \`etcd-server\`, \`serf\`, \`wrk\`, \`nghttp2-client\`,
\`openssh-server\` and \`haproxy\`.
[Measurements](measurements.md) has all other figures, and [Where time and memory go](performance.md) explains the costs.

A section is written only on a quiet machine: other processes and the hypervisor may take at most a tenth of one core, before and during it.

**Method.** Each store has three nodes on loopback with default settings, and its data in \`TMPDIR\`. The nodes and the load share
the cores, so a rate says what these cores pay for, and CPU time per request is the steadier figure. The sides take turns, each
round begins with another side, and the cluster that waits is idle. A figure is the median of the rounds. A ratio is our figure
divided by the peer's. Values have 100 random bytes unless a table says otherwise. Requests for one key take our
[fast path](performance.md#the-fast-path) unless a row says "general path".

| | constellation | etcd, gateway | etcd, gRPC |
|---|---|---|---|
| a write is answered | once synced on a majority | the same | the same |
| a linearizable read | asks a majority, uses no lease | the same | the same |
| a stale read | \`?stale\`: asks nobody | \`serializable\`: asks nobody | the same |
| between nodes | encrypted | plain | plain |
| keeps | the newest value, in memory | every revision until a compaction, on disk | the same |
| load | \`wrk\`, a connection for each client | the same | \`h2load\`, a stream for each client on one connection |
| requests | go round 1,000 keys | the same | repeat one request, as \`h2load\` has one body |

The gateway translates JSON to gRPC inside etcd, which costs it time. Most of etcd's clients use gRPC. \`wrk\` corrects its
percentiles for the requests that a stall held back and \`h2load\` does not, so compare p99 only between the first two.

In the tables of writes, reads and transactions, CPU is the user and system time of the three nodes for one request, then that of the
leader and of the mean follower. Failed requests are summed over the rounds and count for no rate.`

/** The page with the section `name` replaced or added. Sections stand in the given order; the others keep their text. */
export function withSection(page: string, order: readonly string[], name: string, text: string): string {
  const old = page.split(/^(?=## )/m)
  const sections = order.flatMap((each) =>
    each === name ? [`## ${name}\n\n${text}`] : old.filter((section) => section.startsWith(`## ${each}\n`)),
  )
  return `${[HEAD, ...sections].map((section) => section.trimEnd()).join('\n\n')}\n`
}
