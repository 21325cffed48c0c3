// SPDX-License-Identifier: Apache-2.0
/** Converts the steered names of a configuration to the form that checks and table builders take. */
import { mapValues, sizeOf } from "../../base/common/packed-map.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText, writeName } from "../../dns/protocol/names.ts";
import type { MakeBuffer } from "../../dns/zone/owner-index.ts";
import {
  buildSteeredIndex,
  indexSteered,
  type SteeredIndex,
  type SteeredKind,
  type WriteOwner,
} from "../../dns/zone/steered.ts";
import type { SteeredOwner } from "../../dns/zone/value.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { SteeredName, SteeredNames, Steering } from "../../steering/resource/types.ts";

const ROOT_NAME = Uint8Array.of(0);
const LINE_FEED = 0x0a;

/** The "kind" of a name is the list of its policies, each with the numbers of the types that it answers. */
export function steeredKind(steering: Steering): SteeredKind {
  return steering.map(({ types, policy, isFromApi }) => {
    return { types: types.map(typeNumber), policy, ...(isFromApi && { isFromApi }) };
  });
}

export function steeredOwner(name: SteeredName): SteeredOwner {
  const owner = nameFromText(name.owner.toLowerCase()) ?? ROOT_NAME;
  return { owner, ...steeredKind([name])[0]! };
}

/** The size of the text of the names, in octets. 0 for a short list that is not packed. */
export function steeredSize(names: SteeredNames): number {
  return isPacked(names) ? names.reduce((sum, { keys }) => sum + keys.length, 0) : 0;
}

/** `make` allocates the memory of the index, if the zone is shared between threads. */
export function buildIndexOfSteeredNames(names: SteeredNames, make?: MakeBuffer): SteeredIndex {
  if (!isPacked(names)) return indexSteered(names.map(steeredOwner));

  // On the wire a name is no longer than its text with the newline.
  const size = steeredSize(names);
  // Packed names come in pages, whose `keys` have a name on each line. `writeNextName` reads on in
  // the page `text`, so that no name needs a string of its own.
  let text: Buffer;
  let from = 0;
  const writeNextName: WriteOwner = (octets, offset) => {
    let to = from;
    while (text[to] !== LINE_FEED) to += 1;
    const ownerSize = writeName(text, from, to, ROOT_NAME, octets, offset);
    from = to + 1;
    return ownerSize;
  };

  const fill: Parameters<typeof buildSteeredIndex>[1] = (add) => {
    for (const { keys, values, valueAt } of mapValues(names, steeredKind)) {
      text = Buffer.from(keys, "latin1");
      from = 0;
      // `valueAt` has a character for each name, whose code is the index of its kind in `values`.
      for (let i = 0; i < valueAt.length; i += 1)
        add(writeNextName, values[valueAt.charCodeAt(i)]!);
    }
  };
  return buildSteeredIndex({ count: sizeOf(names), size }, fill, make);
}
