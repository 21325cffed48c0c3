// SPDX-License-Identifier: Apache-2.0
/** Finds the names that files add below a zone of the API, which their author may not know. */
import { nameFromText, nameToText } from "../dns/names.ts";
import { parentOf } from "../resource/changes.ts";
import { namesIn } from "../resource/steered-names.ts";
import type { Zone } from "../resource/types.ts";
import { isDelegated } from "../review/records.ts";
import type { NameTypes } from "../review/versions.ts";
import type { ScannedFile } from "../store/zone-rule.ts";
import { ownerName, typesAt } from "../zone/owner-index.ts";

export interface ZoneWithChildren extends Pick<Zone, "apex" | "steered"> {
  /** The apexes of those that come from the API. */
  readonly children?: readonly string[];
}

/** By child zone: the names that it hides. */
export function hiddenAdditions(
  { apex, steered, children = [] }: ZoneWithChildren,
  file: ScannedFile,
  servedAt: (owner: Uint8Array) => NameTypes,
): Map<string, Set<string>> {
  const hidden = new Map<string, Set<string>>();
  const { value, index } = file;
  const recordsAt = (owner: Uint8Array) => typesAt(file, owner);
  const hiding = new Set(
    children.filter((one) => !isDelegated(nameFromText(one)!, value.apex, recordsAt)),
  );
  if (hiding.size === 0) return hidden;
  const check = (owner: string, isAdded: (served: NameTypes) => boolean): void => {
    let top = owner;
    while (top.length > apex.length && !hiding.has(top)) top = parentOf(top);
    if (hiding.has(top) && isAdded(servedAt(nameFromText(owner)!)))
      hidden.set(top, (hidden.get(top) ?? new Set<string>()).add(owner));
  };
  for (let i = 0; i < index.ownerCount; i += 1) {
    const owner = ownerName(value, index, i);
    check(nameToText(owner), ({ records }) =>
      recordsAt(owner).some((one) => !records.includes(one)),
    );
  }
  for (const { owner } of namesIn(steered)) check(owner, (served) => served.steered.length === 0);
  return hidden;
}
