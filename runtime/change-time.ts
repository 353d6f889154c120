/* When an unchanged ctime proves that a file is unchanged. Every copier that works in passes follows this rule. */

/**
 * How old a ctime must be at the start of a pass. A write sets the ctime before its bytes arrive, and several writes can share a tick of
 * the clock, so a file with a younger ctime may still change without getting another.
 */
export const CTIME_SETTLED_MS = 10_000

/**
 * The `statfs` types of ext4, XFS and btrfs, on which the first write through a memory mapping after a sync sets the ctime. Other file
 * systems may keep no ctime, take it from another clock, or never clean their pages, as tmpfs.
 */
export const EXACT_CTIME_TYPES: readonly number[] = [0xef53, 0x58465342, 0x9123683e]
