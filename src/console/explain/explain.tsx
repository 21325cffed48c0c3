// SPDX-License-Identifier: Apache-2.0
/** Explain. */

export function Explain() {
  return null;
}
