// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which addresses are served, at the start and while addresses come and go.
 *
 * There is one socket per address, because an answer must leave from the address that the query was
 * sent to (RFC 2181 §4.1). So `*:53` means the addresses that the machine has at the moment, and
 * the list is rebuilt every few seconds.
 *
 * Invariants
 *   A1  Only addresses that can be bound are listed, so a thread can always be restarted.
 *   A2  An address that is left out has a reason in `missing`, and is tried again. So is TLS, if
 *       its certificate cannot be read.
 *   A3  A start fails if another program uses a configured address: that is more often a second
 *       server of the same zones than a mistake. The first start also fails if a configured
 *       address or the certificate is missing (src/reconciler/reload/first-start.ts).
 */

import { type BoundAddress, hasInterface, type ListenAddress } from "../../base/system/address.ts";
import { reservePorts } from "../../runtime/dataplane/reserve.ts";
import type { StreamSettings } from "../../runtime/dataplane/threads.ts";
import {
  claimAddresses,
  findMissingAddressError,
  refuseAddress,
} from "../../runtime/threads/claim.ts";
import { listenText } from "../../state/config/listen.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { listMachineAddresses, type MachineAddress } from "./machine-addresses.ts";
import type { AddressesByRole } from "./threads/readers.ts";
import type { Inheritance } from "./upgrade/inheritance.ts";

/**
 * The roles of an address: DNS over UDP and TCP, over TLS, over HTTPS, and behind load balancers.
 */
const ROLES = ["udp", "tls", "https", "proxy"] as const;
type Role = (typeof ROLES)[number];
type Configured = NodeConfig["listen"][number];

export interface Listeners {
  /** Returns the served addresses by role. Those of `udp` are for TCP too, and are never empty. */
  addresses(): AddressesByRole;
  /** Returns the settings for a stream (TCP) thread that is about to start. */
  streams(): StreamSettings;
  /** Returns a message for each address that is not served, with the reason. */
  missing(): readonly string[];
  /**
   * Configured addresses that are skipped without an error, because the machine lacks their family.
   */
  readonly absent: readonly string[];
  /** Records the ports that the system chose for the addresses of a role, in their order. */
  usePorts(role: Role, bound: readonly BoundAddress[]): void;
  /** Reads the addresses of the machine again. Rejects if no descriptor is free. */
  update(): Promise<void>;
}

export interface ListenerOptions {
  readonly node: Pick<NodeConfig, "listen" | "tls" | "proxy">;
  /** The server has never run, here or on the machine of its backup. */
  readonly isFirst: boolean;
  /**
   * The sockets of a previous server, if any. `isRelief` is true in an upgrade, while it still
   * answers.
   */
  readonly inheritance: Pick<Inheritance, "unbound" | "isRelief"> | null;
}

/** One address of one entry of the configuration. */
interface Candidate {
  /** Identifies it from one update to the next. */
  readonly key: string;
  readonly role: Role;
  readonly address: ListenAddress;
  /** It comes from a wildcard entry such as `*:53`. */
  readonly isWildcard: boolean;
  /** The machine has the address on an interface that is known to work. */
  readonly isActive: boolean;
}

/** Rejects with a message for the operator if the start has to fail (A3). */
export async function openListeners(options: ListenerOptions): Promise<Listeners> {
  const { node, isFirst } = options;
  const checkTls = await createTlsCheck(node);
  let tlsProblem = checkTls();
  if (tlsProblem !== null && isFirst)
    throw new Error(`the certificate cannot be used: ${tlsProblem}`);

  /** The port of each candidate that was ever served. Threads keep its sockets. */
  const ports = new Map<string, number>();
  let served: readonly Candidate[] = [];
  // Why the other candidates are not served.
  let refusals: readonly Error[] = [];

  const listAddresses = (role: Role, candidates = served): readonly ListenAddress[] =>
    candidates
      .filter((candidate) => candidate.role === role)
      .map((candidate) => ({ ...candidate.address, port: ports.get(candidate.key)! }));

  // Tries each candidate, and sets `served` and `refusals`. A port is claimed only the first time.
  const selectServed = async (
    machine: readonly MachineAddress[],
    isStart: boolean,
  ): Promise<void> => {
    const [next, errors]: [Candidate[], Error[]] = [[], []];
    for (const candidate of listCandidates(node, machine, tlsProblem === null)) {
      try {
        if (!candidate.isActive) await requireAddress(candidate);
        if (!ports.has(candidate.key))
          ports.set(candidate.key, await claimPort(candidate, isStart, options));
        next.push(candidate);
      } catch (error) {
        if (isStart && isFatalAtStart(candidate, error as Error, options)) throw error;
        errors.push(error as Error);
      }
    }

    refusals = errors;
    // A thread needs a socket, and would fail without one. So if no address is left, the former
    // list stays.
    if (next.some(({ role }) => role === "udp")) served = next;
  };

  const machine = listMachineAddresses();
  await selectServed(machine, true);
  if (served.length === 0) throw refusals[0] ?? createNoAddressError(node);

  return {
    addresses: () => ({
      udp: listAddresses("udp"),
      tls: listAddresses("tls"),
      https: listAddresses("https"),
      proxy: listAddresses("proxy"),
    }),
    streams() {
      // The files may have been damaged since the other threads read them.
      tlsProblem ??= checkTls();
      const secure = tlsProblem === null ? served : [];
      return buildStreamSettings(
        node,
        listAddresses("tls", secure),
        listAddresses("https", secure),
        listAddresses("proxy"),
      );
    },
    missing: () => [
      ...refusals.map(({ message }) => message),
      ...(tlsProblem === null ? [] : [`TLS and HTTPS are not served: ${tlsProblem}`]),
    ],
    absent: listAbsentAddresses(node, machine),
    usePorts(role, bound) {
      for (const [i, { key }] of served.filter((candidate) => candidate.role === role).entries()) {
        if (bound[i] !== undefined) ports.set(key, bound[i].port);
      }
    },
    async update() {
      if (tlsProblem !== null) tlsProblem = checkTls();
      await selectServed(listMachineAddresses(), false);
    },
  };
}

function buildStreamSettings(
  node: ListenerOptions["node"],
  listenTls: readonly ListenAddress[],
  listenHttps: readonly ListenAddress[],
  listenProxy: readonly ListenAddress[],
): StreamSettings {
  const { files, httpsPath } = node.tls;
  const tls = listenTls.length + listenHttps.length === 0 ? null : files;
  return { tls, listenTls, listenHttps, httpsPath, listenProxy, proxyAllow: node.proxy.allow };
}

/**
 * Returns a function that gives the reason why the certificate cannot be used, or null if it can or
 * is not needed.
 */
async function createTlsCheck({ tls }: ListenerOptions["node"]): Promise<() => string | null> {
  const { files } = tls;
  if (files === null || tls.listen.length + tls.listenHttps.length === 0) return () => null;
  const { loadTls } = await import("../../runtime/net/tls-files.ts");
  return () => {
    const loaded = loadTls(files);
    return typeof loaded === "string" ? loaded : null;
  };
}

function groupConfiguredByRole({
  listen,
  tls,
  proxy,
}: ListenerOptions["node"]): Record<Role, readonly Configured[]> {
  return { udp: listen, tls: tls.listen, https: tls.listenHttps, proxy: proxy.listen };
}

function listCandidates(
  node: ListenerOptions["node"],
  machine: readonly MachineAddress[],
  hasTls: boolean,
): readonly Candidate[] {
  const configured = groupConfiguredByRole(node);
  const active = new Set(machine.filter((address) => address.isActive).map(({ host }) => host));
  // Link-local addresses are left out: they mean nothing without an interface.
  const global = machine.filter(({ host }) => !host.startsWith("fe80:"));
  const listHosts = (entry: Configured): readonly string[] => {
    // `every` marks a wildcard.
    if (!entry.every) return isAbsent(entry, machine) ? [] : [entry.address];
    return global.filter(({ family }) => family === entry.family).map(({ host }) => host);
  };

  const roles = ROLES.filter((role) => hasTls || role === "udp" || role === "proxy");
  const candidates = roles.flatMap((role) =>
    configured[role].flatMap((entry, i) =>
      listHosts(entry).map((host) => ({
        // Each entry with port 0 gets a port of its own from the system, so each needs its own key.
        key: `${role} ${host} ${entry.port === 0 ? `entry ${i}` : entry.port}`,
        role,
        address: {
          host,
          port: entry.port,
          family: entry.family,
          ...(entry.isProxied && { isProxied: entry.isProxied }),
        },
        isWildcard: entry.every,
        isActive: active.has(host),
      })),
    ),
  );

  // UDP threads report their ports in this order, and bind addresses with an interface last.
  const rank = ({ address }: Candidate): number => Number(hasInterface(address));
  return [...new Map(candidates.map((candidate) => [candidate.key, candidate])).values()].sort(
    (a, b) => rank(a) - rank(b),
  );
}

const transportsOf = (role: Role) =>
  role === "tls" || role === "https" ? (["TCP"] as const) : (["UDP", "TCP"] as const);

/** Throws, with the reason as its cause, if the machine does not have the address. */
async function requireAddress({ address, role }: Candidate): Promise<void> {
  const error = await findMissingAddressError(address);
  if (error !== null) refuseAddress(address, transportsOf(role)[0], error);
}

/**
 * Makes sure that no other process listens there, and returns the port. At the start, port 0 stays
 * 0 and is chosen later.
 */
async function claimPort(
  { address, role }: Candidate,
  isStart: boolean,
  { inheritance }: ListenerOptions,
): Promise<number> {
  // An address with an inherited socket is in use by this server itself, and is not tested.
  const free = isStart ? (inheritance?.unbound(role, [address]) ?? [address]) : [address];
  await claimAddresses(free, transportsOf(role));
  if (isStart || address.port !== 0) return address.port;

  // An address that comes later and has port 0 gets a free port now, so that all threads bind the
  // same.
  const { addresses, releaseUdp, releaseTcp } = await reservePorts([address]);
  releaseUdp();
  releaseTcp();
  return addresses[0]!.port;
}

/**
 * Whether this error must fail the start (A3). For a configured address it must, unless the address
 * is only missing and this is not the first start. For an address of a wildcard it must only if the
 * address is there, its interface works, and this is no upgrade: a bridge without a carrier often
 * has a resolver of its own, which must not prevent a start.
 */
function isFatalAtStart(
  { isWildcard, isActive }: Candidate,
  { cause }: Error,
  { isFirst, inheritance }: ListenerOptions,
): boolean {
  const isMissing = (cause as NodeJS.ErrnoException).code === "EADDRNOTAVAIL";
  if (isWildcard) return !isMissing && isActive && !inheritance?.isRelief;
  return !isMissing || isFirst;
}

function createNoAddressError({ listen }: ListenerOptions["node"]): Error {
  const texts = listen.map(listenText).join(", ");
  return new Error(`cannot listen: this machine has none of the addresses ${texts}`);
}

function listAbsentAddresses(
  node: ListenerOptions["node"],
  machine: readonly MachineAddress[],
): readonly string[] {
  const entries = Object.values(groupConfiguredByRole(node)).flat();
  return entries.filter((entry) => !entry.every && isAbsent(entry, machine)).map(listenText);
}

/**
 * Whether the machine cannot have an address: it lacks the whole family, or for ::1, IPv6 on its
 * loopback interface. Any other missing address may be a mistake.
 */
export function isAbsent(
  { address, family }: Pick<Configured, "address" | "family">,
  machine: readonly Pick<MachineAddress, "host" | "family">[],
): boolean {
  // An empty list says nothing about the machine.
  if (machine.length === 0) return false;
  if (address === "::1") return !machine.some(({ host }) => host === address);
  return !machine.some((address) => address.family === family);
}
