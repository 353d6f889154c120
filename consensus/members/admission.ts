interface AdmissionFacts {
  /** Learners of the configuration, whether they answer or not. */
  readonly learners: number
  /** Learners that answer, and so can become voters. */
  readonly livingLearners: number
  readonly livingVoters: number
  /** Number of voters the cluster aims for. */
  readonly votersTarget: number
  /** Maximum number of learners. */
  readonly learnersMax: number
}

/**
 * True if a node that asks to join becomes a learner, false if it becomes a client. The maximum number of learners is
 * exceeded when voters are missing. Example: the cluster aims for three voters and keeps no learners. The second
 * and the third node are admitted all the same, and so is a client when one of the three dies.
 */
export function hasPlaceForLearner(facts: AdmissionFacts): boolean {
  const { learners, livingLearners, livingVoters, votersTarget, learnersMax } = facts
  return learners < learnersMax || livingLearners < votersTarget - livingVoters
}
