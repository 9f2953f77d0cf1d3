/** The package version. A test checks that it matches package.json. */
export const VERSION = '0.35.0'

/** The oldest version that fully works with this one. */
export const oldestSupported = '0.34.0'

/** Says that `feature` does not work before the version that introduced it. */
export function needsUpswell(feature: string, since: string): string {
  return `${feature} needs Upswell ${since} or newer`
}
