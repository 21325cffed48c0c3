// SPDX-License-Identifier: Apache-2.0
/** The keys of a zone. Their ids are their tags. No reply has a private key. */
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
import { signs, specOf, type ZoneKey } from "../../serving/sign/key-state.ts";
import { zoneAt } from "../../steering/resource/changes.ts";
import { SIGNING_ALGORITHMS } from "../../steering/resource/signing.ts";
import { type Call, secretDocument, zoneOf } from "./call.ts";
import { editZone } from "./manage.ts";
import { dnssecFor, isSigned, keyStateOf } from "./signing.ts";

/** SHA-1 must not be used for new DS records (RFC 8624 §3.3). */
const DIGEST_TYPES = [2, 4] as const;

/** The keys that Azimuth makes: their size in bits, and a second name that PowerDNS has. */
const NEW_KEYS: readonly (readonly [keyof typeof SIGNING_ALGORITHMS, number, string?])[] = [
  ["ecdsap256sha256", 256, "ecdsa256"],
  ["ecdsap384sha384", 384, "ecdsa384"],
  ["ed25519", 256],
  ["ed448", 456],
  ["rsasha256", 2048],
  ["rsasha512", 2048],
];
/** A signer first asks the parent for its DS. Milliseconds. */
const KEY_WAIT_MS = 10_000;
const MANAGED = "Azimuth manages the keys: use `azimuth dnssec roll`, or set `dnssec` of the zone";

function bitsOf(key: ZoneKey): number {
  const algorithm = algorithmOf(key.algorithm);
  if (algorithm.kind === "rsa") return publicKeyObject(key).asymmetricKeyDetails!.modulusLength!;
  return algorithm.kind === "ec"
    ? 8 * algorithm.size
    : { ed25519: 256, ed448: 456 }[algorithm.kind];
}

function keysOf(call: Call) {
  const { zone } = zoneOf(call);
  const state = keyStateOf(call.host, zone);
  // The keys go on signing until the DS is gone. A client that saw them would delete them in every run.
  if (state === null || zoneAt(call.host.configuration.desired(), zone)?.dnssec === "off")
    return [];
  return state.keys.map((key, i) => {
    const dnskey = dnskeyOf(key);
    // Clients pass each DS on to the registrar, so there is none while it would do harm.
    const types = specOf(state).keys[i]!.isForParent ? DIGEST_TYPES : [];
    const ds = types.map((type) =>
      dsText(dsRdata(nameFromText(zone)!, dnskey, type, digest)).toLowerCase(),
    );
    return {
      active: signs(key),
      algorithm: algorithmOf(key.algorithm).name,
      bits: bitsOf(key),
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

export const listKeys = (call: Call): Reply => documentReply(keysOf(call));

function keyOf(call: Call) {
  const wanted = call.request.params["key"] ?? "";
  const key = keysOf(call).find(({ id }) => `${id}` === wanted);
  if (key === undefined) throw new Refusal(`The zone has no key ${quoted(wanted)}`, 404);
  return key;
}

export const getKey = (call: Call): Reply => documentReply(keyOf(call));

/** The first key of a zone stands for "sign it". */
export async function createKey(call: Call): Promise<Reply> {
  const { host } = call;
  const { zone } = zoneOf(call, "manage");
  const algorithm = readNewKey(await secretDocument(call));
  if (keysOf(call).length > 0) throw new Refusal(`The zone is signed already. ${MANAGED}`);
  // Otherwise it waits for its keys under a policy of its own.
  if (!isSigned(host, zone)) await setDnssec(call, zone, dnssecFor(host, algorithm));
  for (const until = host.now() + KEY_WAIT_MS; host.now() < until; await pause(20)) {
    const key = keysOf(call).find(({ keytype }) => keytype !== "zsk");
    if (key !== undefined) return documentReply(key, 201);
  }
  throw new Refusal(
    `Signing is on, but the zone has no key yet: see \`azimuth dnssec status ${zone}\``,
    503,
  );
}

/** The number of the algorithm; null for any. */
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
  const bits = countAt(document["bits"] ?? 0, "bits", 65_535);
  const word = `${document["algorithm"] || ""}`.toLowerCase();
  if (word === "" && bits === 0) return null;
  const found = NEW_KEYS.find(
    ([name, size, short]) =>
      ["", name, short, `${SIGNING_ALGORITHMS[name]}`].includes(word) && [0, size].includes(bits),
  );
  if (found !== undefined) return SIGNING_ALGORITHMS[found[0]];
  const known = NEW_KEYS.map(([name, size]) => `${name} (${size} bits)`).join(", ");
  throw new Refusal(`algorithm: must be one of ${known}`);
}

/** Tools that keep a state send it again. */
export async function changeKey(call: Call): Promise<Reply> {
  zoneOf(call, "manage");
  const [key, document] = [keyOf(call), await secretDocument(call)];
  for (const field of ["active", "published"] as const) {
    const wanted = flagAt(document[field], field) ?? key[field];
    if (wanted !== key[field]) throw new Refusal(`${field}: cannot be changed. ${MANAGED}`);
  }
  return NO_CONTENT;
}

/** The deletion of the only key that a DS can name stands for "stop signing". */
export async function deleteKey(call: Call): Promise<Reply> {
  const { zone } = zoneOf(call, "manage");
  const { id } = keyOf(call);
  if (keysOf(call).some((one) => one.keytype !== "zsk" && one.id !== id)) {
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
