// SPDX-License-Identifier: Apache-2.0
/**
 * The entry point of signing. From the unsigned zone (the "source"), the published zone, the
 * signing spec (keys and parameters) and the time, it builds the signed zone. Only segments that
 * differ from the published zone carry octets. A "window" is the period in which signatures are
 * valid, and a "part" a shard or a segment of the NSEC or NSEC3 chain that is signed on its own.
 * There are two steps:
 *
 *   prepareSigning   the apex, the windows, and what differs (plan.ts)     one thread, no signature
 *   finish           shards and denial segments (parts.ts), joined         any threads
 *
 * Invariants
 *   Z1  The result equals that of signing from scratch at that time, whatever was published,
 *       provided that signatures are deterministic. Only the serial may be ahead, because it never
 *       falls.
 *   Z2  All or nothing: a fault in any part leaves no result.
 *   Z3  Signing adds no node, so a shard has the names of the same shard of the source.
 */

import { bad, good, type Result } from "../../base/common/result.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import type { BuiltZone } from "../table/build/build-zone.ts";
import { zoneNode } from "../table/zone-records.ts";
import { checkSigningSpec, denialTtlOf, listKeysWithRole } from "./apex.ts";
import { addZonemd, buildZoneWithoutKeys, type DoParts, signPlannedParts } from "./assemble.ts";
import { isOfKey, verifyAtApex } from "./batch.ts";
import type { Basis, Tools } from "./draft.ts";
import type { Spend } from "./effort.ts";
import { findLargestSignedTtl } from "./largest-ttl.ts";
import { findSignedRecords, refuseSignedSource } from "./node.ts";
import { planSigning } from "./plan.ts";
import { catchRefusal, refuseSigning } from "./refusal.ts";
import { openSource, type ZoneInTable } from "./source.ts";
import { prepareStart, type SignInput, type Start } from "./start.ts";
import { computePolicyVersion } from "./variants.ts";

/** Does the signing that was prepared. The table must not have changed meanwhile. */
export type Finish = (doParts: DoParts) => Result<BuiltZone>;

/**
 * Plans the signing, and returns the function that carries it out and reports any faults. `spend`
 * is called with the estimated cost of each piece of work. Throws what `spend` and the signer
 * throw.
 */
export function prepareSigning(input: SignInput, tools: Tools, spend: Spend = () => {}): Finish {
  // Either the function that finishes the signing, or the fault that has stopped the planning.
  const prepared = catchRefusal(() => planZone(input, tools, spend));
  return (doParts) => {
    const result =
      typeof prepared === "function" ? catchRefusal(() => prepared(doParts)) : prepared;
    // Only a fault has a `key`.
    return "key" in result ? bad([result]) : result;
  };
}

function planZone(input: SignInput, tools: Tools, spend: Spend): Finish {
  const { inForce, spec } = input;
  const source = openSource(input.source, inForce);
  const { apex, negativeSoa } = source.built;
  const isPlaceholder = negativeSoa.length === 0;
  if (isPlaceholder) return () => good(source.built);

  const { start, hasZonemd } = prepareStart(input, source, tools, spend);
  const addZonemdIfWanted = (result: Result<BuiltZone>, basis: Basis | null): Result<BuiltZone> =>
    hasZonemd
      ? addZonemd(start, { source, zone: result.value!, inForce, basis }, tools, result.faults)
      : result;

  // Without keys nothing is signed, but the serial offset and the ZONEMD still apply.
  if (spec.keys.length === 0) {
    // After a handover to another signer, our signatures may only be replaced by a source that is
    // signed too. A published zone has our signatures if it has windows. Without a published
    // version, other servers may still have them.
    const hasData = !!inForce?.header.negativeSoa.length;
    const mayHaveDs = !hasData || !!inForce?.header.signing?.facts.windows.length;
    if (spec.isHandedOver && mayHaveDs && !source.built.signed) refuseUnsigned(apex);
    const result = addZonemdIfWanted(buildZoneWithoutKeys(start, tools, spend), null);
    return () => result;
  }

  checkSigningSpec(spec, apex);
  if (source.built.signed) refuseSignedSource(apex, "RRSIG records");
  if (source.built.denial.flag !== 0) refuseSignedSource(apex, "NSEC or NSEC3 records");

  const basis = buildBasis(input, start, tools);
  const versions = listPolicyVersions(input.states, source.built.policies);
  const plan = planSigning({ basis, versions, variantsMax: input.variantsMax, spend });
  const facts = {
    ...start.facts,
    versions,
    largestTtl: findLargestSignedTtl(basis, versions, spend),
  };
  const draft = { ...basis, chain: plan.chain };
  return (doParts) =>
    addZonemdIfWanted(signPlannedParts({ ...start, facts }, draft, plan, tools, doParts), basis);
}

/** Returns the distinct versions that each policy has in `states`, sorted, by policy. */
function listPolicyVersions(states: SignInput["states"], policies: readonly string[]) {
  const versionsOf = (id: string) => [
    ...new Set(states.map((state) => computePolicyVersion(state, id))),
  ];
  return Object.fromEntries(policies.map((id) => [id, versionsOf(id).sort()]));
}

/**
 * Refuses to serve a zone unsigned while its DS is still at the parent, since validators would
 * reject it.
 */
function refuseUnsigned(apex: Uint8Array): never {
  const zone = nameToText(apex);
  const advice = `load the zone as signed by the other signer, or have the DS removed and run \`azimuth dnssec confirm no-ds ${zone}\``;
  refuseSigning(
    "DNSSEC_KEYS_UNUSABLE",
    `the keys of ${zone} were handed over to another signer: ${advice}`,
  );
}

/**
 * Gathers what all parts are signed with, and decides whether the published signatures may be
 * reused.
 */
function buildBasis({ inForce, spec, states }: SignInput, start: Start, { signer }: Tools): Basis {
  const { source, apexNode, facts } = start;
  const zoneSigners = listKeysWithRole(spec, "signsZone");
  const publishedFacts = inForce?.header.signing?.facts;
  const isSameSpec = publishedFacts?.spec === facts.spec;

  // An RRSIG names its key only by a tag, which another key may have had before. So each published
  // signature of the SOA is verified with the current key of its tag.
  const hasSameKeys = ({ views, header }: ZoneInTable): boolean => {
    const node = zoneNode(views, header, header.apex)!;
    const soa = node.rrsets.get(Type.SOA)!;
    return findSignedRecords(node, Type.SOA)!.signatures.every((rrsig) =>
      zoneSigners.every((key) => !isOfKey(rrsig, key) || verifyAtApex(signer, key, soa, rrsig)),
    );
  };

  const canReuse = !!publishedFacts?.windows.length && (isSameSpec || hasSameKeys(inForce!));
  return {
    source,
    apexNode,
    keySigners: listKeysWithRole(spec, "signsKeys"),
    zoneSigners,
    windows: facts.windows,
    denial: spec.denial,
    denialTtl: denialTtlOf(apexNode.rrsets.get(Type.SOA)!),
    states,
    flattened: facts.flattened,
    before: canReuse ? inForce : null,
    isSameSpec,
  };
}
