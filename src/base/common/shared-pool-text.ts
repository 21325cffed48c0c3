// SPDX-License-Identifier: Apache-2.0
/** What a new name takes over with the pool of another, for the command line and the console. */

export function describeSharedPool(pool: string, copiedPolicy: string | undefined): string {
  const settings =
    copiedPolicy === undefined
      ? "Its policy has the default settings."
      : `Its policy is a copy of the policy ${copiedPolicy}.`;
  return `It shares the pool ${pool}, with its probes and drains. ${settings}`;
}
