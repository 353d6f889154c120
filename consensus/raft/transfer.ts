import type { NodeId } from './types.ts'

/** The state of a leadership transfer (thesis 3.10). */
export class Transfer {
  #to: NodeId = ''
  /**
   * Ticks since the transfer began. They are counted apart from the quorum check, so that repeated transfers cannot
   * delay that.
   */
  #elapsed = 0
  #leaseForfeited = false

  /** The node that should take over; '' if none. */
  get to(): NodeId {
    return this.#to
  }

  /**
   * True if this leader may no longer hold a lease in this term. It has asked another node to take over, and that
   * request may arrive at any later time (failure catalog B25).
   */
  get leaseForfeited(): boolean {
    return this.#leaseForfeited
  }

  begin(to: NodeId): void {
    if (this.#to !== to) this.#elapsed = 0
    this.#to = to
    this.#leaseForfeited = true
  }

  /** One unit of time passed. After `ticksMax` of them the transfer is given up. */
  tick(ticksMax: number): void {
    this.#elapsed++
    if (this.#elapsed >= ticksMax) this.#to = ''
  }

  /** Ends the transfer. */
  end(): void {
    this.#to = ''
  }

  /** This node has been elected. */
  elected(): void {
    this.#leaseForfeited = false
  }
}
