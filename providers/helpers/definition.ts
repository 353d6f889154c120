/** An image without any file. The program and its libraries are mounted, so they still match after an upgrade of the host. */
export const EMPTY_IMAGE = { repo: 'localhost/constellation-guard', tag: 'empty' } as const
