// SPDX-License-Identifier: Apache-2.0
/** Traffic. */

export function Traffic() {
  return null;
}
