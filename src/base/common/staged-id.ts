// SPDX-License-Identifier: Apache-2.0
/**
 * Builds and parses the ids of the resources of a staged revision, that is, one that is being
 * rolled out. They exist beside the resources in force, so they get a suffix: `www-eu~12` is the
 * pool `www-eu` of revision 12. Ids of the configuration contain no `~`.
 */

const MARK = "~";

export function stagedId(id: string, revision: number): string {
  return `${id}${MARK}${revision}`;
}

/**
 * Removes the suffix from an id such as `pool~12` or `pool~12/endpoint`. Other ids are returned
 * unchanged.
 */
export function plainId(id: string): string {
  return id.includes(MARK) ? id.replace(/~\d+(?=\/|$)/g, "") : id;
}

/** Whether it belongs to a staged revision. */
export function isStagedId(id: string): boolean {
  return plainId(id) !== id;
}
