// SPDX-License-Identifier: Apache-2.0
// @ts-nocheck: dns-packet has no types, and a benchmark imports this file.
/**
 * Validates answers of a signed zone, with no code of the product: signatures by node:crypto, and the
 * proofs of NSEC and NSEC3. It has no cache, so it can ask one particular server many times.
 */
import { createHash, createPublicKey, randomInt, verify } from "node:crypto";
import { createSocket } from "node:dgram";
import { connect } from "node:net";
import packet from "dns-packet";
import types from "dns-packet/types.js";

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The part of a decoded message that typed code reads. */
interface Reply {
  readonly answers: readonly { readonly type: string; readonly data: unknown }[];
}

const TRIES = 4;
const TRY_MS = 1000;

/** The reply to a query with DO, decoded by dns-packet; null if none comes. `subnet` is an IPv4 address. */
export async function askSigned(
  server: Address,
  name: string,
  type: string,
  subnet?: string,
): Promise<Reply | null> {
  const options = subnet ? [{ code: "CLIENT_SUBNET", ip: subnet, sourcePrefixLength: 24 }] : [];
  const query = {
    type: "query",
    id: randomInt(65_536),
    flags: packet.RECURSION_DESIRED,
    questions: [{ name, type: TYPE_NAMES[type] ?? type }],
    additionals: [
      { name: ".", type: "OPT", udpPayloadSize: 1232, flags: packet.DNSSEC_OK, options },
    ],
  };
  const reply = await overUdp(server, query);
  return reply?.flag_tc ? overTcp(server, query) : reply;
}

/** What dns-packet has no name for. */
const TYPE_NAMES = { SVCB: "UNKNOWN_64", HTTPS: "UNKNOWN_65" };

function overUdp({ host, port }: Address, query: object) {
  const socket = createSocket("udp4");
  return new Promise((resolve) => {
    let tries = 0;
    const end = (reply: object | null) => {
      clearInterval(timer);
      socket.close();
      resolve(reply);
    };
    const send = () =>
      tries++ === TRIES ? end(null) : socket.send(packet.encode(query), port, host, () => {});
    const timer = setInterval(send, TRY_MS);
    socket.once("message", (reply) => end(packet.decode(reply)));
    send();
  });
}

async function overTcp({ host, port }: Address, query: object) {
  const socket = connect({ host, port, signal: AbortSignal.timeout(TRIES * TRY_MS) });
  socket.write(packet.streamEncode(query));
  let octets = Buffer.alloc(0);
  try {
    for await (const chunk of socket) {
      octets = Buffer.concat([octets, chunk]);
      if (octets.length >= 2 + octets.readUInt16BE()) return packet.streamDecode(octets);
    }
  } catch {
    // As if no reply had come.
  }
  return null;
}

/** The data of the zone's DNSKEY records; none if the server does not give them. */
export async function keysOf(server: Address, apex: string) {
  const reply = await askSigned(server, apex, "DNSKEY");
  return (reply?.answers ?? []).filter(({ type }) => type === "DNSKEY").map(({ data }) => data);
}

const labelsOf = (name: string): string[] => name.toLowerCase().split(".").filter(Boolean);
const wireName = (name: string): Buffer => packet.name.encode(labelsOf(name).join(".") || ".");
const rdataOf = (type: string, data: unknown): Buffer =>
  packet.record(type).encode(data).subarray(2);

export function keyTag(key): number {
  const sum = rdataOf("DNSKEY", key).reduce((all, one, i) => all + (i % 2 ? one : one << 8), 0);
  return (sum + (sum >> 16)) & 0xffff;
}

/** "tag algorithm 2 digest" */
export function dsOf(apex: string, key): string {
  const digest = createHash("sha256").update(wireName(apex)).update(rdataOf("DNSKEY", key));
  return `${keyTag(key)} ${key.algorithm} 2 ${digest.digest("hex")}`;
}

const text = (octets: Buffer): string => octets.toString("base64url");

function verifies({ algorithm, key }, message: Buffer, signature: Buffer): boolean {
  const check = (hash: string | null, jwk: object) => {
    const publicKey = createPublicKey({ key: jwk, format: "jwk" });
    return verify(hash, message, { key: publicKey, dsaEncoding: "ieee-p1363" }, signature);
  };
  if (algorithm >= 15) {
    return check(null, { kty: "OKP", crv: algorithm === 15 ? "Ed25519" : "Ed448", x: text(key) });
  }
  if (algorithm >= 13) {
    const half = key.length / 2;
    const [x, y] = [text(key.subarray(0, half)), text(key.subarray(half))];
    return check(`sha${half * 8}`, { kty: "EC", crv: `P-${half * 8}`, x, y });
  }
  const [e, n] = [text(key.subarray(1, 1 + key[0])), text(key.subarray(1 + key[0]))];
  return check({ 8: "sha256", 10: "sha512" }[algorithm] ?? "sha1", { kty: "RSA", e, n });
}

/** RFC 4034 §3.1.8.1 */
function signedData(rrsig, records): Buffer {
  const labels = labelsOf(records[0].name);
  const owner = labels.length > rrsig.labels ? ["*", ...labels.slice(-rrsig.labels)] : labels;
  const fixed = Buffer.alloc(10);
  fixed.writeUInt16BE(types.toType(records[0].type), 0);
  fixed.writeUInt16BE(1, 2);
  fixed.writeUInt32BE(rrsig.originalTTL, 4);
  const rdatas = records.map(({ type, data }) => rdataOf(type, data)).sort(Buffer.compare);
  const parts = rdatas.map((rdata) => {
    fixed.writeUInt16BE(rdata.length, 8);
    return Buffer.concat([wireName(owner.join(".")), fixed, rdata]);
  });
  return Buffer.concat([rdataOf("RRSIG", { ...rrsig, signature: Buffer.alloc(0) }), ...parts]);
}

function checkSection(section, keys, nowSecs: number): string | null {
  const data = section.filter(({ type }) => type !== "RRSIG");
  for (const [what, records] of Map.groupBy(data, ({ name, type }) => `${name} ${type}`)) {
    const [{ name, type, ttl }] = records;
    const holds = ({ data: rrsig, ...record }) =>
      record.type === "RRSIG" &&
      record.name === name &&
      rrsig.typeCovered === type &&
      ttl <= rrsig.originalTTL &&
      rrsig.inception <= nowSecs &&
      nowSecs <= rrsig.expiration &&
      keys.some(
        (key) =>
          keyTag(key) === rrsig.keyTag &&
          verifies(key, signedData(rrsig, records), rrsig.signature),
      );
    if (!section.some(holds)) return `${what} has no valid signature`;
  }
  return null;
}

/** Strings that compare as the names do in the chain. */
const orderOf = (name: string): string => labelsOf(name).reverse().join("\0");

function hashOf(name: string, { salt, iterations }): string {
  let octets = wireName(name);
  for (let i = 0; i <= iterations; i += 1)
    octets = createHash("sha1").update(octets).update(salt).digest();
  return octets.toString("hex");
}

function fromBase32(label: string): string {
  const number = [...label].reduce((all, one) => all * 32n + BigInt(Number.parseInt(one, 32)), 0n);
  return number.toString(16).padStart(40, "0");
}

/** What the NSEC or NSEC3 records of a reply say: the types of a name, or that it does not exist. */
function proofsOf(reply) {
  // Behind an alias they may be of several zones, each with its own form.
  const links = reply.authorities.flatMap(({ name, type, data }) => {
    if (type === "NSEC") {
      return { keyOf: orderOf, from: orderOf(name), to: orderOf(data.nextDomain), name, data };
    }
    if (type !== "NSEC3") return [];
    const [from, to] = [fromBase32(labelsOf(name)[0]), data.nextDomain.toString("hex")];
    return { keyOf: (one: string) => hashOf(one, data), from, to, name, data };
  });
  const zoneOf = (link): string =>
    reply.authorities.find(({ name, type }) => type === "RRSIG" && name === link.name).data
      .signersName;
  const linksFor = (name: string) =>
    links.filter((link) => `${orderOf(name)}\0`.startsWith(`${orderOf(zoneOf(link))}\0`));
  const isAround = (name: string, { keyOf, from, to }) => {
    const key = keyOf(name);
    return from < to ? from < key && key < to : from < key || key < to;
  };
  const isEmptyNonTerminal = (name: string) =>
    linksFor(name).some((link) => isAround(name, link) && link.to.startsWith(`${orderOf(name)}\0`));
  return {
    typesAt: (name: string): string[] | undefined =>
      linksFor(name).find(({ keyOf, from }) => from === keyOf(name))?.data.rrtypes ??
      (isEmptyNonTerminal(name) ? [] : undefined),
    denies: (name: string): boolean => linksFor(name).some((link) => isAround(name, link)),
  };
}

/** The name and those above it. */
const ancestry = (name: string): string[] =>
  labelsOf(name).map((_, i, all) => all.slice(i).join("."));

function checkProofs(reply): string | null {
  const { typesAt, denies } = proofsOf(reply);
  for (const { name, type, data } of reply.answers) {
    const skipped = type === "RRSIG" ? labelsOf(name).length - data.labels : 0;
    if (skipped === 0 || name.startsWith("*.") || denies(ancestry(name)[skipped - 1])) continue;
    return `nothing proves that the wildcard is right for ${name}`;
  }
  const [asked] = reply.questions;
  if (reply.answers.some(({ type }) => type === asked.type)) return null;
  const name = reply.answers.findLast(({ type }) => type === "CNAME")?.data ?? asked.name;
  // An alias that leads out of the zone.
  if (name !== asked.name && !reply.authorities.some(({ type }) => type === "SOA")) return null;
  const lacks = (owner: string) =>
    typesAt(owner)?.every((type) => type !== asked.type && type !== "CNAME") === true;
  const isMissing = (isRight: (wildcard: string) => boolean) =>
    ancestry(name).some((one, i, all) => denies(one) && isRight(`*.${all[i + 1]}`));
  const isProven = reply.rcode === "NXDOMAIN" ? isMissing(denies) : lacks(name) || isMissing(lacks);
  return isProven ? null : `nothing proves ${reply.rcode} for ${name} ${asked.type}`;
}

/** Why an answer that is no referral is not secure; null if it is. `keys`: the data of DNSKEY records. */
export function validate(reply, keys, nowSecs = Date.now() / 1000): string | null {
  if (reply.rcode !== "NOERROR" && reply.rcode !== "NXDOMAIN") return `it is ${reply.rcode}`;
  return (
    checkSection(reply.answers, keys, nowSecs) ??
    checkSection(reply.authorities, keys, nowSecs) ??
    checkProofs(reply)
  );
}
