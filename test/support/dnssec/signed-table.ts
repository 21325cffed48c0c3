// SPDX-License-Identifier: Apache-2.0
/** A table with one zone that is signed again and again, as the server does it, and counts the work. */
import { createHash, hash } from "node:crypto";
import { sameOctets } from "../../../src/base/common/octets.ts";
import type { Result } from "../../../src/base/common/result.ts";
import { typeText } from "../../../src/dns/protocol/iana.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import { rdataToText } from "../../../src/dns/protocol/rdata.ts";
import { dnskeyRdata, FLAGS_KSK, keyOfDnskey } from "../../../src/serving/sign/key-records.ts";
import { signPart } from "../../../src/serving/sign/parts.ts";
import type { ZoneInTable } from "../../../src/serving/sign/source.ts";
import type { SignInput } from "../../../src/serving/sign/start.ts";
import type { KeyUse, PublicKey, Signer, SigningSpec } from "../../../src/serving/sign/types.ts";
import { prepareSigning } from "../../../src/serving/sign/zone.ts";
import type { BuiltZone } from "../../../src/serving/table/build/build-zone.ts";
import { retireAll } from "../../../src/serving/table/patch.ts";
import { findZone, readZoneHeader } from "../../../src/serving/table/table-image.ts";
import { readZoneRRsets } from "../../../src/serving/table/zone-records.ts";
import {
  apexText,
  applied,
  builtMap,
  builtSteering,
  builtZone,
  digest,
  name,
  newImage,
  policy,
  type SteeredText,
} from "../table/tables.ts";

export const APEX = "example.org.";
export const NOW = 1_800_000_000;
export const DAY = 86_400;

const ALL_USES = { isPublished: true, signsKeys: true, signsZone: true, isForParent: false };

export function keyUse(key: PublicKey, uses: Partial<KeyUse> = {}): KeyUse {
  return { ...key, ...ALL_USES, ...uses };
}

/** A key for `hashSigner`. */
export function madeUpKey(seed: number, uses: Partial<KeyUse> = {}, algorithm = 13): KeyUse {
  const dnskey = dnskeyRdata(FLAGS_KSK, algorithm, hash("sha512", `${seed}`, "buffer"));
  return keyUse(
    keyOfDnskey(dnskey, (kind, octets) => hash(kind, octets, "buffer")),
    uses,
  );
}

export function specWith(fields: Partial<SigningSpec> = {}): SigningSpec {
  return {
    step: 1,
    keys: [madeUpKey(1)],
    deletesDs: false,
    dnskeyTtlSecs: 3600,
    denial: "nsec",
    schedule: { validitySecs: 14 * DAY, renewSecs: 4 * DAY, since: NOW, serialOffset: 1 },
    ...fields,
  };
}

const stamp = (key: PublicKey, message: Uint8Array): Uint8Array =>
  hash("sha512", Buffer.concat([Buffer.from(key.id), message]), "buffer");

/** Like real signatures these depend on the key and on each octet, but they cost a microsecond. */
export const hashSigner: Signer = {
  sign(key, { octets, ends }) {
    const signatures = new Uint8Array(ends.length * 64);
    for (const [i, end] of ends.entries()) {
      signatures.set(stamp(key, octets.subarray(ends[i - 1] ?? 0, end)), i * 64);
    }
    return signatures;
  },
  verify: (key, message, signature) => sameOctets(stamp(key, message), signature),
};

const maps = [builtMap("world")];
/** Zones may use these policies. */
const steering = builtSteering(
  ["other", "policy"].map((id) => policy(id, "world")),
  maps,
);

/** Builds a table with one zone that can be signed repeatedly, and counts the signatures made. */
export function signedTable(signer: Signer = hashSigner, size = 1 << 20) {
  const image = newImage(size);
  let revision = 1;
  applied(image, { revision, maps, steering, planRows: [0, 1] });
  const inForce = (): ZoneInTable | null => {
    const entry = findZone(image, name(APEX));
    const { views } = image;
    return entry && { ...entry, views, header: readZoneHeader(views, entry.header.ref) };
  };
  const put = (built: BuiltZone): void => {
    revision += 1;
    retireAll(image, applied(image, { revision, put: [built] }).retired, revision as never);
  };
  const table = {
    image,
    inForce,
    put,
    /** Messages that the signer got in the last `sign`. */
    signed: 0,
    inputOf: (fields: Partial<SignInput>): SignInput => ({
      ...{ inForce: inForce(), source: null, spec: specWith() },
      ...{ states: [], nowSecs: NOW, variantsMax: 1_000_000 },
      ...fields,
    }),
    /** Puts the result in force, if there is one. */
    sign(fields: Partial<SignInput> = {}): Result<BuiltZone> {
      table.signed = 0;
      const sign: Signer["sign"] = (key, messages) => {
        table.signed += messages.ends.length;
        return signer.sign(key, messages);
      };
      const tools = { signer: { ...signer, sign }, digest, createHash };
      const finish = prepareSigning(table.inputOf(fields), tools);
      const result = finish((work) => work.parts.map((_, i) => signPart(work, i, tools)));
      if (result.value !== null) put(result.value);
      return result;
    },
    facts: () => inForce()!.header.signing!.facts,
    /** Of the header, and so of everything. */
    digest: () => Buffer.from(findZone(image, name(APEX))!.header.digest).toString("hex"),
    /** The static records as lines of a zone file, sorted. */
    lines: (): string[] =>
      [...readZoneRRsets(image.views, inForce()!.header)]
        .flatMap(({ owner, ttl, type, rdatas }) =>
          rdatas.map(
            (one) => `${nameToText(owner)} ${ttl} ${typeText(type)} ${rdataToText(type, one)}`,
          ),
        )
        .sort(),
  };
  return table;
}

export type SignedTable = ReturnType<typeof signedTable>;

/** How many shards of a result have octets. */
export function writtenShards({ shards: { at } }: BuiltZone): number {
  return at.subarray(1).filter((end, i) => end > at[i]!).length;
}

/** So many names with one address each. */
export function hostLines(count: number): string {
  return Array.from(
    { length: count },
    (_, i) => `h${i} 300 A 10.0.${(i >> 8) & 255}.${i & 255}\n`,
  ).join("");
}

/** A zone with SOA, NS and these lines. */
export function sourceWith(
  text: string,
  steered: readonly SteeredText[] = [],
  serial = 1,
): BuiltZone {
  return builtZone(APEX, apexText(serial) + text, steered);
}

/** The lines of one type, without the apex and the type. */
export function linesOf(table: SignedTable, type: string): string[] {
  const lines = table.lines().filter((line) => line.split(" ")[2] === type);
  return lines.map((line) =>
    line.replace(` ${type} `, " ").replaceAll(`.${APEX}`, "").replaceAll(APEX, "@"),
  );
}

/** The keys of the faults of a result. */
export const keysOf = ({ faults }: Result<unknown>): string[] => faults.map(({ key }) => key);

/** Every kind of name that signing treats differently. */
export const ALL_KINDS = `$TTL 300
@ MX 10 Mail.Example.ORG.
ns1 A 192.0.2.53
mail A 192.0.2.25
mail AAAA 2001:db8::25
Www CNAME Mail
_sip._udp SRV 0 0 5060 SIP.Example.Net.
_sip._udp SRV 0 0 5060 abc.example.net.
_sip._udp NAPTR 1 1 "U" "Sip" "" Next.Example.Net.
svc HTTPS 1 Keeps.Its.Case. alpn=h2
svc CAA 0 issue "ca.example"
svc TYPE65280 \\# 0
a.b.c TXT "deep"
*.w A 192.0.2.9
x.*.w TXT "below a wildcard"
old DNAME c
old TXT "beside a DNAME"
\\000\\001.odd TXT "octets"
\\200.odd TXT "octets"
safe NS ns.safe
safe DS 12345 13 2 ${"ab".repeat(32)}
ns.safe A 192.0.2.3
plain NS plain
plain A 192.0.2.4
deep.hidden.plain TXT "occluded"
far.below NS ns.safe
`;
