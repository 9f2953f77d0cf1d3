/** A callback or logger that does nothing. */
export function noop(): void {}
