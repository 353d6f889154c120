/** Tells the gate when it may let an answer go. */
export interface WriteConfirmer {
  /**
   * Resolves once all that the project has written before this call may be acknowledged. After a rejection, the answer is never sent.
   * @param project the value of the container's `GATE_LABEL`
   * @param signal aborts when the answer has waited too long, or its client has gone
   */
  confirm(project: string, signal: AbortSignal): Promise<void>
}
