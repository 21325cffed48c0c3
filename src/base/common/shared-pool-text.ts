// SPDX-License-Identifier: Apache-2.0
/**
 * Describes what a new steered name inherits when it uses the pool of an existing name. The command
 * line and the console share this text.
 */

export function describeSharedPool(pool: string, copiedPolicy: string | undefined): string {
  const settings =
    copiedPolicy === undefined
      ? "Its policy has the default settings."
      : `Its policy is a copy of the policy ${copiedPolicy}.`;
  return `It shares the pool ${pool}, with its probes and drains. ${settings}`;
}
