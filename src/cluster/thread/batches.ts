// SPDX-License-Identifier: Apache-2.0
/** Limits how many files are written or fetched at the same time. */

/** How many files are written in parallel, since each write waits for the disk. */
const AT_ONCE = 8;

export async function forEachInBatches<T>(
  list: readonly T[],
  act: (one: T) => Promise<void>,
  atOnce = AT_ONCE,
): Promise<void> {
  for (let start = 0; start < list.length; start += atOnce) {
    // Wait for the whole batch even after a failure, because the caller may retry the same items.
    const results = await Promise.allSettled(list.slice(start, start + atOnce).map(act));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }
}
