/* The fields of a node's meta by which a host tells the scheduler what it can run. */

/** The field of a node's meta that says that it runs projects. Its value is the platform of the engine, such as `linux/amd64`. */
export const RUNS_PROJECTS = 'projects'

/** The field of a node's meta that says that it can mount sources. Any other host would start a container on an empty volume. */
export const MOUNTS_SOURCES = 'mounts'

/** The field of a node's meta that says that its engine has no addresses left for another network. */
export const LACKS_ADDRESSES = 'pools-full'

/** The field of a node's meta that lists the networks in which it can add addresses. It is absent without CAP_NET_ADMIN. */
export const ADDRESS_NETWORKS = 'nets'

/** The field of a node's meta that has the memory of its host, in MiB. */
export const MEMORY_MIB = 'mem'
