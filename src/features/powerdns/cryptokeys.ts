// SPDX-License-Identifier: Apache-2.0
/**
 * The `cryptokeys` operations of the PowerDNS API. They list the DNSSEC keys of a zone, with their
 * key tags as ids, and never return a private key. Azimuth manages the keys itself, so creating the
 * first key turns signing on, and deleting the only KSK or CSK turns it off. operations.ts
 * registers each export under its name.
 */
import { setTimeout as pause } from "node:timers/promises";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { Reply } from "../../runtime/http/problem.ts";
import { algorithmOf } from "../../runtime/keys/algorithms.ts";
import { digest, publicKeyObject } from "../../runtime/keys/key-pair.ts";
import {
  countAt,
  type Fields,
  flagAt,
  quoted,
  Refusal,
  textAt,
} from "../../runtime/powerdns/fields.ts";
import { documentReply, NO_CONTENT } from "../../runtime/powerdns/protocol.ts";
import { dnskeyOf, dnskeyText, dsRdata, dsText, flagsOf } from "../../serving/sign/key-records.ts";
import { signingSpecFromState, signs, type ZoneKey } from "../../serving/sign/key-state.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { SIGNING_ALGORITHMS } from "../../steering/resource/signing.ts";
import { type Call, parseSecretBody, requireZone } from "./call.ts";
import { editZone } from "./manage.ts";
import { choosePolicyForAlgorithm, isSigned, readZoneKeyState } from "./signing.ts";

/** SHA-256 and SHA-384. SHA-1 must not be used for new DS records (RFC 8624 §3.3). */
const DIGEST_TYPES = [2, 4] as const;

/**
 * The algorithms of the keys that Azimuth generates, each with its size in bits and its other name
 * in PowerDNS.
 */
const NEW_KEYS: readonly (readonly [keyof typeof SIGNING_ALGORITHMS, number, string?])[] = [
  ["ecdsap256sha256", 256, "ecdsa256"],
  ["ecdsap384sha384", 384, "ecdsa384"],
  ["ed25519", 256],
  ["ed448", 456],
  ["rsasha256", 2048],
  ["rsasha512", 2048],
];
/**
 * How long `createKey` waits for the key, because the signer first asks the parent zone for its DS.
 * Milliseconds.
 */
const KEY_WAIT_MS = 10_000;
const MANAGED = "Azimuth manages the keys: use `azimuth dnssec roll`, or set `dnssec` of the zone";

function measureKeyBits(key: ZoneKey): number {
  const algorithm = algorithmOf(key.algorithm);
  if (algorithm.kind === "rsa") return publicKeyObject(key).asymmetricKeyDetails!.modulusLength!;
  return algorithm.kind === "ec"
    ? 8 * algorithm.size
    : { ed25519: 256, ed448: 456 }[algorithm.kind];
}

function listKeyDocuments(call: Call) {
  const { zone } = requireZone(call);
  const state = readZoneKeyState(call.host, zone);
  // After `dnssec: off` the keys go on signing until the DS is gone. They are hidden, because a
  // client that saw them would delete them in every run.
  if (state === null || findZoneByApex(call.host.configuration.desired(), zone)?.dnssec === "off")
    return [];

  return state.keys.map((key, i) => {
    const dnskey = dnskeyOf(key);
    // Clients pass each DS on to the registrar, so a key has none until it is safe to publish one.
    const types = signingSpecFromState(state).keys[i]!.isForParent ? DIGEST_TYPES : [];
    const ds = types.map((type) =>
      dsText(dsRdata(nameFromText(zone)!, dnskey, type, digest)).toLowerCase(),
    );
    return {
      active: signs(key),
      algorithm: algorithmOf(key.algorithm).name,
      bits: measureKeyBits(key),
      dnskey: dnskeyText(dnskey),
      ...(key.role !== "zsk" && { ds }),
      flags: flagsOf(dnskey),
      id: key.tag,
      keytype: key.role,
      published: key.isPublished,
      type: "Cryptokey",
    };
  });
}

export const listKeys = (call: Call): Reply => documentReply(listKeyDocuments(call));

function requireKeyDocument(call: Call) {
  const wantedId = call.request.params["key"] ?? "";
  const key = listKeyDocuments(call).find(({ id }) => `${id}` === wantedId);
  if (key === undefined) throw new Refusal(`The zone has no key ${quoted(wantedId)}`, 404);
  return key;
}

export const getKey = (call: Call): Reply => documentReply(requireKeyDocument(call));

/**
 * Turns signing on for a zone without keys, and replies with the KSK or CSK that the signer
 * generates.
 */
export async function createKey(call: Call): Promise<Reply> {
  const { host } = call;
  const { zone } = requireZone(call, "manage");
  const algorithm = readNewKey(await parseSecretBody(call));
  if (listKeyDocuments(call).length > 0)
    throw new Refusal(`The zone is signed already. ${MANAGED}`);

  // A zone that is already set to be signed keeps its signing policy, and only waits for its keys.
  if (!isSigned(host, zone)) await setDnssec(call, zone, choosePolicyForAlgorithm(host, algorithm));

  for (const until = host.now() + KEY_WAIT_MS; host.now() < until; await pause(20)) {
    const key = listKeyDocuments(call).find(({ keytype }) => keytype !== "zsk");
    if (key !== undefined) return documentReply(key, 201);
  }
  throw new Refusal(
    `Signing is on, but the zone has no key yet: see \`azimuth dnssec status ${zone}\``,
    503,
  );
}

/**
 * Validates the request for a new key. Returns the number of its algorithm, or null if any will do.
 */
function readNewKey(document: Fields): number | null {
  if (!/^[kzc]sk$/.test(textAt(document["keytype"], "keytype")))
    throw new Refusal("keytype: must be ksk, zsk or csk");
  if (document["content"] || document["privatekey"]) {
    throw new Refusal("privatekey: bring your own keys with `azimuth dnssec import`");
  }
  if (
    !flagAt(document["active"], "active") ||
    flagAt(document["published"], "published") === false
  ) {
    throw new Refusal(`A new key must be active and published. ${MANAGED}`);
  }

  // 0 means that no size is requested.
  const bits = countAt(document["bits"] ?? 0, "bits", 65_535);
  const algorithmName = `${document["algorithm"] || ""}`.toLowerCase();
  if (algorithmName === "" && bits === 0) return null;

  // The algorithm may be left out, or given by name, other name or number. The size may be left
  // out, or must be that of the algorithm.
  const match = NEW_KEYS.find(
    ([name, size, short]) =>
      ["", name, short, `${SIGNING_ALGORITHMS[name]}`].includes(algorithmName) &&
      [0, size].includes(bits),
  );
  if (match !== undefined) return SIGNING_ALGORITHMS[match[0]];

  const known = NEW_KEYS.map(([name, size]) => `${name} (${size} bits)`).join(", ");
  throw new Refusal(`algorithm: must be one of ${known}`);
}

/**
 * Accepts only a request that changes nothing. Tools that keep their own state send such requests.
 */
export async function changeKey(call: Call): Promise<Reply> {
  requireZone(call, "manage");
  const [key, document] = [requireKeyDocument(call), await parseSecretBody(call)];
  for (const field of ["active", "published"] as const) {
    const wanted = flagAt(document[field], field) ?? key[field];
    if (wanted !== key[field]) throw new Refusal(`${field}: cannot be changed. ${MANAGED}`);
  }
  return NO_CONTENT;
}

/**
 * Turns signing off. That is allowed only for the last key that a DS can refer to, a KSK or CSK.
 */
export async function deleteKey(call: Call): Promise<Reply> {
  const { zone } = requireZone(call, "manage");
  const { id } = requireKeyDocument(call);
  if (listKeyDocuments(call).some((key) => key.keytype !== "zsk" && key.id !== id)) {
    throw new Refusal(`The zone needs this key. ${MANAGED}`);
  }
  await setDnssec(call, zone, "off");
  return NO_CONTENT;
}

async function setDnssec(call: Call, apex: string, dnssec: string): Promise<void> {
  call.audited["dnssec"] = dnssec;
  await editZone(call, apex, ({ settings, attributes }) => ({
    settings: { ...settings, dnssec },
    attributes,
  }));
}
