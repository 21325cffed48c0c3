// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the signatures of the DNSKEY and SOA sets of a signed zone that was received from
 * another server. The sender is trusted, so this only guards against accidents: a server of another
 * cluster with the same certificate authority, or a bug.
 */

import { Type } from "../../dns/protocol/iana.ts";
import { coveredBy } from "../../dns/zone/records.ts";
import type { ZoneInForce } from "../../reconciler/compile/zone-source.ts";
import { digest } from "../../runtime/keys/key-pair.ts";
import { createSigner } from "../../runtime/keys/signer.ts";
import { isOfKey, verifyAtApex } from "../../serving/sign/batch.ts";
import { keyOfDnskey } from "../../serving/sign/key-records.ts";
import { isKeyState, signingSpecFromState } from "../../serving/sign/key-state.ts";
import type { SigningSpec } from "../../serving/sign/types.ts";
import { type BuiltZone, shardOctets } from "../../serving/table/build/build-zone.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { readShardNode, type ShardNode } from "../../serving/table/shard-nodes.ts";
import { apexShard, zoneNode } from "../../serving/table/zone-records.ts";
import { readKeyRow } from "../../state/store/key-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";

/**
 * Returns a lookup of a zone's keys in the store. It returns null on an error, because an
 * unreadable store must not block fresh signatures.
 */
export function createSpecReader(
  reader: Pick<StoreReader, "get">,
): (apex: string) => SigningSpec | null {
  return (apex) => {
    try {
      const { state } = readKeyRow(reader, apex) ?? {};
      return isKeyState(state) ? signingSpecFromState(state) : null;
    } catch {
      return null;
    }
  };
}

/**
 * Returns why the zone must not be served; "" if it may. The zone and the row of its keys (`spec`)
 * travel separately. While they are at different steps of a key rollover, the zone's own DNSKEY set
 * is used.
 */
export function verifyReceivedZone(
  built: BuiltZone,
  inForce: ZoneInForce | null,
  spec: SigningSpec | null,
): string {
  const { step, windows } = built.signing!.facts;
  const storedKeys = spec?.step === step ? spec.keys : null;
  if (windows.length === 0) return storedKeys?.length ? "it is not signed" : "";

  const node = readApexNode(built, inForce);
  const dnskeys = node?.rrsets.get(Type.DNSKEY)?.rdatas ?? [];
  const keys = storedKeys ?? dnskeys.map((dnskey) => keyOfDnskey(dnskey, digest));
  const verifier = createSigner(new Map());

  const isSigned = (type: number): boolean => {
    const rrset = node?.rrsets.get(type);
    const rrsigs =
      node?.signatures.find((signatures) => coveredBy(signatures) === type)?.rdatas ?? [];
    return rrsigs.some((rrsig) =>
      keys.some((key) => isOfKey(rrsig, key) && verifyAtApex(verifier, key, rrset!, rrsig)),
    );
  };

  if (!isSigned(Type.DNSKEY)) return "no key of the zone has signed its DNSKEY set";
  return isSigned(Type.SOA) ? "" : "no key of the zone has signed its SOA";
}

/** Reads the apex from the received shards, or from the served zone if its shard was not sent. */
function readApexNode(built: BuiltZone, inForce: ZoneInForce | null): ShardNode | null {
  const { apex, shards } = built;
  const octets = shardOctets(shards, apexShard(built));
  if (octets.length > 0) return readShardNode(viewsOf(octets), 0, apex, apex);
  return inForce && zoneNode(inForce.views, inForce.header, apex);
}
