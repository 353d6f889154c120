/** The items in random order (Fisher–Yates). `random` is uniform in [0, 1). */
export function shuffle<T>(list: readonly T[], random: () => number): readonly T[] {
  if (list.length < 2) return list
  const result = [...list]
  for (let i = result.length - 1; i > 0; i--) {
    const j = Math.floor(random() * (i + 1))
    const swapped = result[i] as T
    result[i] = result[j] as T
    result[j] = swapped
  }
  return result
}
