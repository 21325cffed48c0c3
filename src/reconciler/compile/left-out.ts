// SPDX-License-Identifier: Apache-2.0
/**
 * Leaves out the names that were steered by API and conflict with the records of their zone. Each
 * gets a warning.
 *
 * Such a name had no conflict when it was steered, so the records are the later change. If this
 * were an error, the zone would have no data after the next start.
 *
 * In the index of steered names (src/dns/zone/steered.ts), a "row" is one policy with the types
 * that it answers, not a row of the store. A "kind" is the list of rows of a name. Many names share
 * a kind, so `kindOf` has only an index into `kinds` for each name.
 */

import { type Fault, hasError } from "../../base/common/faults.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { checkSteeredRow, listSuspectSteeredOwners } from "../../dns/zone/check-steered.ts";
import { createFaultList } from "../../dns/zone/fault-list.ts";
import type { Check } from "../../dns/zone/findings.ts";
import { reportLeftOut } from "../../dns/zone/left-out.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import { isSigned } from "../../dns/zone/signed.ts";
import { createSteeredTypes, type SteeredIndex, steeredName } from "../../dns/zone/steered.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";

export function dropConflictingApiNames(
  { zone, index }: { readonly zone: ZoneValue; readonly index: ZoneIndex },
  steered: SteeredIndex,
): { readonly steered: SteeredIndex; readonly faults: readonly Fault[] } {
  const faults: Fault[] = [];
  if (!steered.kinds.flat().some(({ isFromApi }) => isFromApi)) return { steered, faults };

  const apex = index.find(zone.apex, 0, zone.apex.length);
  // A check without steered names, so that a row is compared only with the records.
  const createCheck = (): Check => {
    return { zone, index, apex, steered: createSteeredTypes([]), ...createFaultList() };
  };
  const hasSignatures = isSigned(zone, index);
  const place = { file: zone.files[0]!, line: 0, column: 0 };
  const kinds = [...steered.kinds];
  const kindOf = steered.kindOf.slice();

  // A signed file has no signatures for steered answers, so every row from the API conflicts.
  // Otherwise a quick search finds the names that may conflict.
  const owners = hasSignatures ? kindOf.keys() : listSuspectSteeredOwners(createCheck(), steered);
  for (const owner of owners) {
    const name = steeredName(steered, owner);
    const kind = kinds[kindOf[owner]!]!;
    const kept = kind.filter((row) => {
      const reason = row.isFromApi ? findConflict(createCheck(), name, row, hasSignatures) : null;
      if (reason !== null) faults.push(reportLeftOut(nameToText(name), place, reason));
      return reason === null;
    });
    // Other names may share the kind, so this name gets a new one with the rows that stay.
    if (kept.length < kind.length) {
      kindOf[owner] = kinds.length;
      kinds.push(kept);
    }
  }

  if (faults.length === 0) return { steered, faults };
  return { steered: { ...steered, kindOf, kinds: emptyUnusedKinds(kinds, kindOf) }, faults };
}

type Kinds = SteeredIndex["kinds"];

/** Returns the reason why a row of a steered name must be left out, or null if it may stay. */
function findConflict(
  check: Check,
  name: Uint8Array,
  row: Kinds[number][number],
  hasSignatures: boolean,
): string | null {
  checkSteeredRow(check, name, row);
  if (!hasError(check.faults) && !hasSignatures) return null;
  return check.faults[0]?.detail ?? "the zone is signed";
}

/** Unused kinds are emptied, because the zone's list of policies is derived from all its kinds. */
function emptyUnusedKinds(kinds: Kinds, kindOf: SteeredIndex["kindOf"]): Kinds {
  const used = new Set(kindOf);
  return kinds.map((kind, i) => (used.has(i) ? kind : []));
}
