// SPDX-License-Identifier: Apache-2.0
/**
 * Two lengths of one test: `npm test` and `npm run test:slow` look for what breaks with a change,
 * `npm run test:long`, which sets LONG, for what is rare.
 */
import { test } from "node:test";

export const isLong = process.env["LONG"] !== undefined;
export const skipUnlessLong = !isLong && "runs with LONG=1";

/** The number of the form that runs. */
export function rounds(short: number, long: number): number {
  return isLong ? long : short;
}

/** For a costly case of a feature that other tests cover: with etcd, or at a large size. */
export const longTest = isLong
  ? test
  : (name: string, ..._: unknown[]) => test(name, { skip: skipUnlessLong }, () => {});
