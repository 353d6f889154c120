import type { MemberId, MemberRecord, MemberState } from './types.ts'

/** A member came or went, as reported to the outside. */
export interface MemberEvent {
  readonly type: 'joined' | 'failed' | 'left' | 'back'
  readonly member: MemberRecord
  /** Changes since the last event that were not reported one by one. */
  readonly coalesced: number
  /** How often it came back within the last minute. */
  readonly flaps: number
}

/** A member that comes back within this time has flapped. A flap counts for this long. */
const FLAP_MS = 60_000
/** After an event, the next one waits until the member has not changed for this long. Doubles with each flap. */
const QUIET_MIN_MS = 2000
const QUIET_MAX_MS = 30_000
/** An event is held back no longer than this in all. */
const HELD_MAX_MS = 60_000

type Outside = Exclude<MemberState, 'suspect'>

interface Track {
  member: MemberRecord
  /** The status reported last; null if the member was not known then. */
  told: Outside | null
  /** Changes before this time are held back. */
  quietUntil: number
  /** When `due` has to look at it next. */
  dueAt: number
  heldSince: number | null
  held: number
  goneAt: number | null
  flaps: number[]
}

/**
 * Damps the events about members that go to the log and to event streams. The agent itself acts on every change, which must
 * not wait. The first change of a member is reported at once. Later ones are held back until the member is quiet, and then
 * reported as one event, or not at all if the member ended in the state it started in. A member that flaps has to be quiet for
 * longer (serf's coalescing with the penalty of route flap damping). Pure; holds only members that changed recently.
 */
export class FlapDamper {
  readonly #tracks = new Map<MemberId, Track>()
  #flaps = 0
  #coalesced = 0

  /** How often members came back within a minute, so far. */
  get flaps(): number {
    return this.#flaps
  }

  /** How many changes were not reported one by one, so far. */
  get coalesced(): number {
    return this.#coalesced
  }

  /** Members that flapped within the last minute. */
  flapping(now: number): MemberId[] {
    return [...this.#tracks].filter(([, track]) => recent(track, now).length > 0).map(([id]) => id)
  }

  /** Takes a change of a member. Returns the event if it is to be reported now. */
  changed(member: MemberRecord, previous: MemberRecord | undefined, now: number): MemberEvent | null {
    const status = outside(member.status)
    const before = previous === undefined ? null : outside(previous.status)
    const known = this.#tracks.get(member.id)
    if (known) known.member = member
    if (status === before) return null
    const track = known ?? newTrack(member, before)
    this.#tracks.set(member.id, track)
    this.#count(track, status, now)
    if (known && now < track.quietUntil) {
      this.#coalesced++
      track.held++
      track.heldSince ??= now
      track.quietUntil = Math.min(now + quietMs(track, now), track.heldSince + HELD_MAX_MS)
      track.dueAt = track.quietUntil
      return null
    }
    return tell(track, now)
  }

  /** Returns the held-back events that are due. */
  due(now: number): MemberEvent[] {
    const events: MemberEvent[] = []
    for (const [id, track] of this.#tracks) {
      if (now < track.dueAt) continue
      if (track.heldSince !== null && outside(track.member.status) !== track.told)
        events.push(tell(track, now))
      else if (recent(track, now).length === 0 && !(track.goneAt !== null && now - track.goneAt < FLAP_MS)) {
        this.#tracks.delete(id)
      } else {
        track.heldSince = null
        track.held = 0
        track.dueAt = now + FLAP_MS
      }
    }
    return events
  }

  /** When to call `due` next. */
  get deadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { dueAt } of this.#tracks.values()) next = Math.min(next, dueAt)
    return next
  }

  #count(track: Track, status: Outside, now: number): void {
    if (status !== 'alive') {
      track.goneAt = now
      return
    }
    if (track.goneAt === null || now - track.goneAt >= FLAP_MS) return
    this.#flaps++
    track.flaps = [...recent(track, now), now]
    track.goneAt = null
  }
}

function newTrack(member: MemberRecord, told: Outside | null): Track {
  const never = Number.NEGATIVE_INFINITY
  return { member, told, quietUntil: never, dueAt: never, heldSince: null, held: 0, goneAt: null, flaps: [] }
}

function tell(track: Track, now: number): MemberEvent {
  const status = outside(track.member.status)
  const type = status !== 'alive' ? status : track.told === null ? 'joined' : 'back'
  const event = {
    type,
    member: track.member,
    coalesced: track.held,
    flaps: recent(track, now).length,
  } as const
  track.told = status
  track.held = 0
  track.heldSince = null
  track.quietUntil = now + quietMs(track, now)
  track.dueAt = track.quietUntil
  return event
}

function quietMs(track: Track, now: number): number {
  return Math.min(QUIET_MAX_MS, QUIET_MIN_MS * 2 ** Math.min(10, recent(track, now).length))
}

function recent({ flaps }: Track, now: number): number[] {
  return flaps.filter((at) => now - at < FLAP_MS)
}

function outside(status: MemberState): Outside {
  return status === 'suspect' ? 'alive' : status
}
