// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the abilities of this program: the kinds of content in a state folder that it can serve. In
 * an upgrade the new program reports its list, and the running server checks whether anything it
 * serves needs a missing one (src/features/upgrade/losses.ts).
 *
 * Programs of different versions compare these names, so a name never changes its meaning. A version that
 * stores something new, or serves the same files in a new way, adds one. Options and the syntax of zone
 * files need none: the new program reads those itself.
 */

export const ABILITIES = [
  /** Reads the store: records, serials, zones and steering that were changed at run time. */
  "store",
  /** Signs zones. */
  "signing",
  /** Follows ALIAS records. */
  "alias",
  /** Reads the differences at the end of the file of a secondary zone. */
  "differences",
  /** Keeps an endpoint out of the answers from its start until a probe passes. */
  "health",
  /** Reads the TSIG keys of the store. */
  "stored-keys",
  /** Adds the lists of `zoneDefaults` to those of a zone that asks for it. */
  "added-lists",
  /** Sends the `host` of a probe to a CNAME target. The saved health of such a target is under that host. */
  "target-host",
  /** Reads what the API has changed of the settings of exported zones, and which ones it has deleted. */
  "exported-zones",
  /** Follows the catalogs that were made by API. */
  "stored-catalogs",
  /** Refuses the queries that `allowQuery` does not admit, also if the API has set it. */
  "private-zones",
  /** Heeds `zonemd`, `allowUpdateForwarding` and `certificate` in `allowTransfer`, also if the API has set them. */
  "peer-settings",
] as const;

export type Ability = (typeof ABILITIES)[number];
