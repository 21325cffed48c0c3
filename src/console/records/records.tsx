// SPDX-License-Identifier: Apache-2.0
/** Records. */

export function Records(_: { zone: string }) {
  return null;
}
