/** The package version. A test checks that it matches package.json. */
export const VERSION = '0.34.0'

/** Two released builds report version 0.2.0, so text names each by its commit. */
export const builds020 = { first: '0.2.0+253e776', second: '0.2.0+b684761' } as const

/** Says that `feature` does not work before the version that introduced it. */
export function needsUpswell(feature: string, since: string): string {
  return `${feature} needs Upswell ${since} or newer`
}
