// SPDX-License-Identifier: Apache-2.0
/** A request to change records, its result, and the refusals that name the wrong part of it. */
import { Class, isMetaType, Rcode, rcodeText } from "../../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../../dns/protocol/message.ts";
import { lowerName } from "../../../dns/protocol/names.ts";
import type { ZoneChange } from "../../../runtime/dataplane/zone-change.ts";
import { SIGNER_TYPES, type UpdateView } from "../../../serving/transfer/update.ts";
import type { ChangeResult } from "../../../state/documents/documents.ts";
import type { ReviewedResult } from "./review.ts";

export interface ChangeRequest extends Omit<ZoneChange, "by"> {
  /** The conditions of an UPDATE (RFC 2136 §2.4). */
  readonly prerequisites: readonly ResourceRecord[];
  /** Refuses the change for a record that an UPDATE would ignore, such as an address beside a CNAME. */
  readonly isStrict: boolean;
  /** The requester, for the log. */
  readonly by: Readonly<Record<string, string | null>>;
  /** Returns why the requester may not make this change, or null if it may. */
  readonly guard?: (view: UpdateView) => string | null;
  /** Whether the DS goes with the last NS of this delegation. If not given, it stays. */
  readonly mayDeleteDs?: (owner: Uint8Array) => boolean;
}

/** The result of a request, also of a refused one. */
export interface Applied extends ReviewedResult {
  readonly rcode: number;
  /** The zone has changed, and so has its serial. False in a dry run. */
  readonly isChange: boolean;
  /** The change was refused because this many octets of memory were not free for a build of the zone. */
  readonly rebuildNeed?: number;
}

export const refuseChange = (
  rcode: number,
  reason: string,
  outcome: ChangeResult["outcome"] = "refused",
): Applied => ({ rcode, outcome, serial: 0, reason, isChange: false });

type About = NonNullable<ChangeResult["about"]>;
type SetKey = NonNullable<About["set"]>;

export function aboutSet({ owner, type }: SetKey, field: About["field"]): About {
  return { field, set: { owner: lowerName(owner), type } };
}

export function refuseSet(set: SetKey, field: About["field"], reason: string): Applied {
  return { ...refuseChange(Rcode.REFUSED, reason), about: aboutSet(set, field) };
}

export function explainRcode(rcode: number, records: readonly ResourceRecord[]): Applied {
  const refusal = refuseChange(rcode, RCODE_REASONS[rcode] ?? rcodeText(rcode));
  const ofForbiddenType = records.find(
    ({ type, class: cls }) => cls === Class.IN && (SIGNER_TYPES.has(type) || isMetaType(type)),
  );
  if (ofForbiddenType !== undefined)
    return { ...refusal, about: aboutSet(ofForbiddenType, "type") };
  return { ...refusal, about: { field: rcode === Rcode.FORMERR ? "data" : "name" } };
}

const RCODE_REASONS: Readonly<Record<number, string>> = {
  [Rcode.NOTZONE]: "a name is not in the zone",
  [Rcode.FORMERR]: "the data of a record is not valid for its type",
  [Rcode.REFUSED]:
    "either the change adds RRSIG, NSEC, NSEC3 or NSEC3PARAM, which cannot be changed, or a DNAME would hide records",
};
