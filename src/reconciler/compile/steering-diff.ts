// SPDX-License-Identifier: Apache-2.0
/**
 * Compares two versions of the steered names of a zone. If few of them differ, the served zone can
 * be edited in place (zone-source.ts, steering-edit.ts).
 */

import { hash } from "node:crypto";
import { sameValue } from "../../base/common/same-value.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { isSoundKind } from "../../dns/zone/check-steered.ts";
import { listSteeredTypes } from "../../serving/table/build/zone-nodes.ts";
import type { SteeringEdit } from "../../serving/table/edit/edit-owner.ts";
import {
  diffSteeredNames,
  isPacked,
  listSteeredPolicyIds,
} from "../../steering/resource/steered-names.ts";
import type { SteeredNames } from "../../steering/resource/types.ts";
import { steeredKind } from "./steered-owners.ts";

/**
 * More edits would keep the control thread from other changes for too long. Each name may touch
 * another shard.
 */
const STEERING_EDITS_MAX = 256;

/** Returns a string that is equal only for equal sets of steered names. */
export function steeringKey(steered: SteeredNames): string {
  if (isPacked(steered)) return hash("sha256", JSON.stringify(steered));
  return JSON.stringify(steered.map(({ owner, types, policy }) => [owner, types, policy]));
}

/**
 * Lists the edits that turn one set of steered names into another. Returns null if the zone has to
 * be compiled as a whole.
 */
export function listSteeringEdits(
  before: SteeredNames,
  after: SteeredNames,
  policies: readonly string[],
): SteeringEdit[] | null {
  const changes = [...diffSteeredNames(before, after).take(STEERING_EDITS_MAX + 1)];
  if (changes.length === 0) return [];
  if (changes.length > STEERING_EDITS_MAX) return null;

  // Shards refer to a policy by its index in the zone's list, so that list must stay the same.
  if (!sameValue(listSteeredPolicyIds(after).toSorted(), policies)) return null;
  // A "kind" lists the policies of one owner with their types. If a kind is inconsistent, the full
  // compilation reports it.
  const kinds = changes.map(([_owner, _before, steeringAfter = []]) => steeredKind(steeringAfter));
  if (!kinds.every(isSoundKind)) return null;
  return changes.map(([owner], i) => ({
    owner: nameFromText(owner)!,
    types: listSteeredTypes(kinds[i]!, (id) => policies.indexOf(id)),
  }));
}
