// SPDX-License-Identifier: Apache-2.0
/**
 * The input of signing (zone.ts), and its first step, which zones with and without keys share: it
 * chooses the serial, the windows and the apex to serve.
 */
import type { Fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import type { BuiltZone } from "../table/build/build-zone.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { SignedFacts } from "../table/signed-facts.ts";
import type { ZoneHeader } from "../table/table-image.ts";
import { buildServedApex } from "./apex.ts";
import type { Tools } from "./draft.ts";
import { COST, type Spend } from "./effort.ts";
import { listFlattenedVersions } from "./flatten.ts";
import type { PoolsAndPolicies } from "./offers.ts";
import { findSourceNode, type Source, type ZoneInTable } from "./source.ts";
import type { SigningSpec } from "./types.ts";
import {
  computeSignatureWindows,
  nextSerialOffset,
  raiseOffsetAfterFall,
  specDigest,
} from "./windows.ts";
import { addPlaceholder, dropZonemd, findZonemdObstacle, servesZonemd } from "./zonemd.ts";

export interface SignInput {
  /**
   * The published zone, with `header.signing` if Azimuth has signed it. It may be a placeholder, a
   * zone that is configured and has no data.
   */
  readonly inForce: ZoneInTable | null;
  /**
   * Null to sign the published source again. Shards without octets are those of the published
   * source.
   */
  readonly source: BuiltZone | null;
  readonly spec: SigningSpec;
  /** The steering states whose answers must all have signatures. The desired one is the last. */
  readonly states: readonly PoolsAndPolicies[];
  /** Transfers send static ("flattened") RRsets in place of the zone's steered ones. */
  readonly isFlattened?: boolean;
  /** The zone gets a ZONEMD, if it can have one. */
  readonly wantsZonemd?: boolean;
  readonly nowSecs: number;
  /**
   * The most variants that the zone may have. A variant is one RRset that a policy can give, and
   * needs its own signature.
   */
  readonly variantsMax: number;
}

/** The results of `prepareStart`, which zones with and without keys both need. */
export interface Start {
  readonly source: Source;
  /**
   * The header of the published zone, if that has come from this signer too; otherwise null. The
   * result leaves out the segments that it already has.
   */
  readonly served: ZoneHeader | null;
  /** The apex as it is served: with the new serial and the key records, not yet signed. */
  readonly apexNode: ShardNode;
  /**
   * What the zone is signed with, for its header. `versions`, `largestTtl` and `variants` are
   * filled in later.
   */
  readonly facts: SignedFacts;
  readonly warnings: Fault[];
}

/** Chooses the serial, the windows and the apex to serve, and whether the zone gets a ZONEMD. */
export function prepareStart(
  input: SignInput,
  source: Source,
  tools: Tools,
  spend: Spend,
): { start: Start; hasZonemd: boolean } {
  const { inForce, spec, states, nowSecs } = input;
  const { apex, ownerCount, policies } = source.built;
  const publishedFacts = inForce?.header.signing?.facts;
  const isFlattened = input.isFlattened === true && spec.keys.length > 0;
  const flattened = listFlattenedVersions(isFlattened, states, policies);
  const obstacle = input.wantsZonemd ? findZonemdObstacle(source.built) : null;
  const hasZonemd = input.wantsZonemd === true && obstacle === null;
  if (hasZonemd) spend(ownerCount * COST.zonemd);

  const serialOffset = chooseSerialOffset(input, source, flattened, hasZonemd);
  const windows = computeSignatureWindows(spec, apex, ownerCount, nowSecs);
  const warnings: Fault[] = obstacle === null ? [] : [obstacle];
  const sourceApex = findSourceNode(source, apex)!;
  // Our ZONEMD replaces that of the source. It begins as a placeholder, since its digest needs the
  // finished zone.
  const keptApex = input.wantsZonemd ? dropZonemd(sourceApex) : sourceApex;
  const apexNode = buildServedApex(keptApex, spec, serialOffset, tools.digest, warnings);

  const start: Start = {
    source,
    served: publishedFacts === undefined ? null : inForce!.header,
    apexNode: hasZonemd ? addPlaceholder(apexNode) : apexNode,
    facts: {
      step: spec.step,
      spec: specDigest(spec),
      windows,
      serialOffset,
      versions: {},
      largestTtl: 0,
      variants: 0,
      ...(flattened && { flattened }),
    },
    warnings,
  };
  return { start, hasZonemd };
}

/** The amount that is added to the serial of the source. */
function chooseSerialOffset(
  { inForce, spec, nowSecs }: SignInput,
  source: Source,
  flattened: SignedFacts["flattened"],
  hasZonemd: boolean,
): number {
  const { apex, ownerCount, serial } = source.built;
  const hasKeys = spec.keys.length > 0;
  const publishedFacts = inForce?.header.signing?.facts;
  // "plain": the published zone has data, and is served as its source. Null: no data is published.
  const served = publishedFacts ?? (inForce?.header.negativeSoa.length ? "plain" : null);
  // The serial must also rise if secondaries get other static records for steered names, or if a
  // ZONEMD comes or goes.
  const hasOtherRecords =
    publishedFacts !== undefined &&
    (hasOtherFlattened(source, publishedFacts, flattened) ||
      (hasKeys && hasZonemd !== servesZonemd(inForce!)));
  const offset = nextSerialOffset(served, spec, apex, ownerCount, nowSecs, hasOtherRecords);

  // The source may lower its serial, but our secondaries take only a higher one. The offset then
  // makes up for the fall.
  const hasOtherSerial = publishedFacts !== undefined && serial !== source.kept!.header.serial;
  if (!hasOtherSerial || !hasKeys) return offset;
  return raiseOffsetAfterFall(offset, inForce!.header.serial, serial);
}

/**
 * Whether secondaries would get other flattened records. A change of policies or of steered names
 * causes that without an edit of the SOA.
 */
function hasOtherFlattened(
  source: Source,
  publishedFacts: SignedFacts,
  flattened: SignedFacts["flattened"],
): boolean {
  // The lists of digests are compared as text.
  if (`${flattened}` !== `${publishedFacts.flattened}`) return true;
  // A new serial of the source announces the change already. Under the same serial, any changed
  // shard counts.
  if (flattened === undefined || source.built.serial !== source.kept!.header.serial) return false;
  return !sameOctets(source.built.shards.digests, source.kept!.header.shardDigests);
}
