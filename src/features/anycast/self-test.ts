// SPDX-License-Identifier: Apache-2.0
/**
 * The self-test of `azimuth announce`: sends SOA queries over UDP and TCP to the server at its
 * anycast addresses, as a client would.
 *
 * The operating system spreads datagrams over the threads by source port. So several queries are
 * sent, each from its own port, to detect even one stuck thread among many.
 */
import { connect } from "node:net";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { EdnsOption, Rcode, rcodeText } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { askUdp } from "../../runtime/net/ask-udp.ts";
import type { ListenAddress } from "../../state/config/listen.ts";
import { contains, parseAddress, parsePrefix } from "../../steering/geo/prefix.ts";
import type { Finding } from "./decide.ts";
import { isLocalAddress, listInterfaceAddresses } from "./local-address.ts";

export interface Target {
  readonly host: string;
  readonly port: number;
}

interface Question {
  readonly zone: string;
  /** The zone is private, so REFUSED is a valid answer to a query from this machine. */
  readonly mayRefuse: boolean;
}

/** A healthy server answers within this time. Milliseconds. */
const WAIT_MS = 800;
/**
 * Queries for each UDP thread. With three, a given thread of many gets no query in about one round
 * of twenty.
 */
const QUERIES_PER_THREAD = 3;
const QUERIES_MAX = 64;

export interface Targets {
  readonly present: readonly Target[];
  /** For each address or prefix that cannot be tested, the reason. */
  readonly missing: readonly string[];
}

/**
 * The anycast addresses that the server listens on. Only those of this machine can be tested: a query
 * to any other one would leave the machine, and another site would answer it.
 */
export async function findTestTargets(
  listen: readonly ListenAddress[],
  prefixes: readonly string[],
  listed: readonly string[] = listInterfaceAddresses(),
  isLocal = isLocalAddress,
): Promise<Targets> {
  // A wildcard listener (`every`) stands for all addresses of its family on the interfaces
  // (`listed`). Of those in an anycast prefix, each host is kept once.
  const anycastAddresses = listen
    .flatMap(({ address, every, family, port }) => {
      const hosts = every
        ? listed.filter((host) => host.includes(":") === (family === 6))
        : [address];
      return hosts.map((host) => ({ host, port, every }));
    })
    .filter(({ host }) => prefixes.some((prefix) => isWithin(host, prefix)))
    .filter(({ host }, i, all) => all.findIndex((other) => other.host === host) === i);

  const isPresent = await Promise.all(
    anycastAddresses.map(({ host }) => isLocal(host, listed.includes(host))),
  );
  const present = anycastAddresses
    .filter((_, i) => isPresent[i])
    .map(({ host, port }) => ({ host, port }));
  const absent = anycastAddresses.filter(({ every }, i) => !every && !isPresent[i]);
  const prefixesWithoutAddress = prefixes.filter(
    (prefix) => ![...present, ...absent].some(({ host }) => isWithin(host, prefix)),
  );

  const missing = [
    ...absent.map(({ host }) => `this machine does not have the address ${host}`),
    ...prefixesWithoutAddress.map((prefix) => `this machine has no address in ${prefix}`),
  ];
  return { present, missing };
}

function isWithin(host: string, text: string): boolean {
  const [prefix, address] = [parsePrefix(text), parseAddress(host)];
  return typeof prefix !== "string" && address !== null && contains(prefix, address.octets);
}

/**
 * Returns the function that runs one round of tests. It keeps the server's cookies between rounds,
 * because rate limits would otherwise count the queries.
 */
export function createSelfTest(threads: number) {
  const cookies = new Map<string, Uint8Array>();
  const count = Math.min(QUERIES_MAX, threads * QUERIES_PER_THREAD);

  // Sends one query. Returns what is wrong with the answer, or null if it is right.
  const queryTarget = async (
    target: Target,
    { zone, mayRefuse }: Question,
    isStream: boolean,
  ): Promise<string | null> => {
    const id = Math.floor(Math.random() * 0x10000);
    // The first query has a new client cookie of 8 octets (RFC 7873 §4.1).
    const cookieData = cookies.get(target.host) ?? crypto.getRandomValues(new Uint8Array(8));
    const options = [{ code: EdnsOption.COOKIE, data: cookieData }];
    const query = composeQuery({ name: zone, type: "SOA", id, edns: { options } });
    const reply = await (isStream ? queryOverTcp(target, query) : askUdp(target, query, WAIT_MS));

    if (reply === null) return NO_ANSWER;
    const message = readMessage(reply);
    if (!isMessage(message) || message.id !== id) return "an answer is malformed";

    const cookie = message.edns?.options.find(({ code }) => code === EdnsOption.COOKIE);
    if (cookie !== undefined) cookies.set(target.host, cookie.data);

    // BADCOOKIE delivers the cookie for the next query. TC sends clients to TCP, which is tested
    // separately.
    if (message.rcode === Rcode.BADCOOKIE || message.tc) return null;
    if (message.rcode === Rcode.REFUSED && mayRefuse) return null;
    if (message.rcode !== Rcode.NOERROR) return `${rcodeText(message.rcode)} for ${zone} SOA`;
    return message.aa && message.answers.length > 0 ? null : `no SOA for ${zone}`;
  };

  return async (
    { present, missing }: Targets,
    zone: string,
    mayRefuse = false,
  ): Promise<Finding> => {
    const question = { zone, mayRefuse };
    if (present.length === 0) return { kind: "dead", reason: missing.join("; ") };

    const findings = await Promise.all(
      present.map(async (target) => {
        const datagrams = Array.from({ length: count }, () => queryTarget(target, question, false));
        const stream = queryTarget(target, question, true);
        return summarizeTestAnswers(await Promise.all(datagrams), [await stream]);
      }),
    );

    // Dead if no address answers, and partial if some are silent or missing. Otherwise the first
    // faulty finding is the result, if there is one.
    const silent = present.filter((_, i) => findings[i]!.kind === "dead");
    if (silent.length === present.length) return findings[0]!;
    const lost = [...missing, ...silent.map(({ host }) => `the server does not answer at ${host}`)];
    if (lost.length > 0) return { kind: "partial", reason: lost.join("; ") };
    return findings.find(({ kind }) => kind !== "sound") ?? findings[0]!;
  };
}

const NO_ANSWER = "no answer";

/**
 * Summarizes the answers of one address over UDP and TCP. Each entry is the fault of one answer, or
 * null if it was right.
 */
export function summarizeTestAnswers(
  datagrams: readonly (string | null)[],
  streams: readonly (string | null)[],
): Finding {
  const isSilent = (fault: string | null): boolean => fault === NO_ANSWER;
  if (datagrams.every(isSilent)) return { kind: "dead", reason: "the server does not answer" };

  const wrong = [...datagrams, ...streams].find((fault) => fault !== null && !isSilent(fault));
  if (wrong) return { kind: "faulty", reason: wrong };

  const lost = datagrams.filter(isSilent).length;
  if (lost > 0) {
    return { kind: "faulty", reason: `no answer to ${lost} of ${datagrams.length} queries` };
  }
  if (streams.some(isSilent)) return { kind: "faulty", reason: "no answer over TCP" };
  return { kind: "sound", reason: "" };
}

function queryOverTcp({ host, port }: Target, query: Uint8Array): Promise<Uint8Array | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port });
    let octets = Buffer.alloc(0);
    const end = (reply: Uint8Array | null): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(reply);
    };
    const timer = setTimeout(end, WAIT_MS, null);

    socket.on("error", () => end(null));
    socket.on("close", () => end(null));
    socket.on("data", (part) => {
      octets = Buffer.concat([octets, part]);
      // Over TCP, a message follows its length in two octets.
      const size = octets.length < 2 ? Number.POSITIVE_INFINITY : 2 + octets.readUInt16BE(0);
      if (octets.length >= size) end(octets.subarray(2, size));
    });

    socket.write(Buffer.concat([Uint8Array.of(query.length >> 8, query.length & 0xff), query]));
  });
}
