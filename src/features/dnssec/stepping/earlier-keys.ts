// SPDX-License-Identifier: Apache-2.0
/**
 * Prevents a cluster whose voters have lost their state from making new DNSSEC keys, while a
 * follower still serves zones signed with the old keys.
 *
 * A cluster that has never had a key cannot have made the signatures of its followers. With new
 * keys the servers would serve two different key sets, and the DS at the parent matches only one.
 * Checking the parent is not enough, because it may be unreachable.
 */
import { type Fault, fault } from "../../../base/common/faults.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import type { Tools } from "./tools.ts";

/** Returns why a zone must not get its first keys, or null if it may. */
export function checkEarlierKeys(tools: Tools, apex: string): Fault | null {
  if (tools.fleet === null) return null;

  const { book, obstacles, clock } = tools.shared;
  const hasOwnKeys = book.states.size > 0;
  // After the operator has released one zone, the others still wait for a follower of the earlier cluster.
  const isHeld = obstacles.get(apex)?.key === "DNSSEC_EARLIER_KEYS";
  if (hasOwnKeys && !isHeld) return null;

  const holder = listFollowers(tools, tools.fleet).find(({ signedUntil = "", refusesAsOlder }) => {
    const hasValidSignatures = Date.parse(signedUntil) > clock.nowSecs() * 1000;
    return hasValidSignatures && (!hasOwnKeys || refusesAsOlder);
  });
  if (holder === undefined) return null;

  const detail = `${apex} gets no new keys, because the follower ${holder.name} serves zones that were signed with keys which this cluster lacks. Restore a backup of a voter. If the keys are lost, have the DS removed and run \`azimuth dnssec confirm no-ds ${apex}\``;
  return fault("DNSSEC_EARLIER_KEYS", { file: "", line: 0, column: 0 }, detail);
}

/**
 * Includes absent followers: one that refuses a cluster tries one voter after the other, and is
 * absent in between.
 */
function listFollowers({ roster }: Tools, fleet: ClusterDocument) {
  const { subscribers = [], absentSubscribers = [] } = fleet;
  return [
    ...subscribers.map(({ name, refusal, report }) => {
      return { name, refusesAsOlder: refusal?.isOlder, signedUntil: report?.signedUntil };
    }),
    ...absentSubscribers
      .filter(({ name }) => !roster.get(name)?.isDismissed)
      .map(({ name, reasons, signedUntil }) => {
        return { name, refusesAsOlder: reasons !== undefined, signedUntil };
      }),
  ];
}
