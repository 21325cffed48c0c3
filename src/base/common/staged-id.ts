// SPDX-License-Identifier: Apache-2.0
/**
 * Names of resources of a staged revision, which stand beside those of the same name in force:
 * `www-eu~12` is pool `www-eu` as revision 12 has it. Ids of the configuration contain no `~`.
 */

const MARK = "~";

export function stagedId(id: string, revision: number): string {
  return `${id}${MARK}${revision}`;
}

/** The id in the configuration, of `pool~12` and of `pool~12/endpoint` too; others stay as they are. */
export function plainId(id: string): string {
  return id.includes(MARK) ? id.replace(/~\d+(?=\/|$)/g, "") : id;
}

/** Whether it belongs to a staged revision. */
export function isStagedId(id: string): boolean {
  return plainId(id) !== id;
}
