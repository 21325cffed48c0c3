// SPDX-License-Identifier: Apache-2.0
/**
 * The interface of probe plug-ins, and the function for one attempt that all of them use.
 *
 * An attempt has one deadline for everything, connect and answer together: an endpoint that accepts
 * a connection and then sends nothing is as dead as one that does not accept it. It settles exactly
 * once, and drops its connection unless it passed and the plug-in keeps it (connection-pool.ts).
 *
 * Some errors only show that this prober cannot send probes: no file descriptors, no free port, no
 * IPv6 in the kernel. Then it abstains, because a local problem must not take every endpoint down
 * at once. Other errors mean that there is no route to the target, which may have its cause on
 * either side: src/steering/health/abstain.ts decides by the results of the other targets.
 */

import type { SecureContext } from "node:tls";
import type { SecretHeader } from "../../base/common/probe.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { CertificateDates, LoadFigures, ProbeTarget } from "../health/types.ts";

export interface ProbeResult {
  readonly passed: boolean;
  /** From the request, or where there is none the start, to the end of the attempt, milliseconds. */
  readonly rttMs: number;
  readonly reason: string;
  /** The prober could not ask. `passed` is false. */
  readonly abstained: boolean;
  /** It abstained, and will until the operator acts on `reason`. */
  readonly blocked?: true;
  /** Nobody has a verdict about the target. `passed` is false. */
  readonly noVerdict?: true;
  /** For the status of the server, although there is a result. */
  readonly warning?: string;
  /** Whether the error means that the target is unreachable. */
  readonly noWayOut: boolean;
  /** It was asked over the connection of an earlier round. */
  readonly reused: boolean;
  /** Of the certificate that the endpoint has shown on this connection; null without one. */
  readonly certificate: CertificateDates | null;
  /** Of a target that was asked for its load, if it passed. */
  readonly figures?: LoadFigures;
}

export interface ProbePlugin {
  /** The `kind`s of the probes that it carries out. */
  readonly kinds: readonly ProbeTarget["probe"]["kind"][];
  /** Made once for each prober, which owns the connections that are kept. */
  start(tools: ProbeTools): ProbeRunner;
}

export interface ProbeRunner {
  /** One attempt. Never rejects; settles within the probe's timeout. */
  run(target: ProbeTarget): Promise<ProbeResult>;
  /** Closes connections that are kept for other targets than these. */
  retain(keys: ReadonlySet<string>): void;
}

/** What a plug-in is given of the outside. */
export interface ProbeTools {
  /**
   * For TLS with the certificates of a file, "" for those of the system, and with one that is shown to the
   * endpoint; a text says why not.
   */
  readonly secureContext: (
    ca: string,
    certificate?: string,
    key?: string,
  ) => SecureContext | string;
  /** The token in a file, or the error why there is none. */
  readonly tokenOf: (file: string) => string | Error;
  /** The value of a header as its file has it now, or the error why there is none. */
  readonly secretOf: (secret: SecretHeader) => string | Error;
  /** Loads the addon. */
  readonly loadIcmp: () => Promise<OpenIcmp>;
}

/** A text says what the operator must change. */
export type OpenIcmp = (family: 4 | 6) => IcmpSocket | string | NodeJS.ErrnoException;

/** It never waits. Messages begin with their ICMP header. */
export interface IcmpSocket {
  send(address: string, message: Uint8Array): NodeJS.ErrnoException | null;
  /** The next message, valid until the next call, and the time since it arrived; null if none waits. */
  receive(): { readonly message: Uint8Array; readonly ageMs: number } | null;
  close(): void;
}

/** Ends the attempt: what was found, or the error that kept it from being found. */
export interface Settle {
  /** `agoMs`: the answer arrived that long before this call. */
  passed(reason: string, agoMs?: number): void;
  failed(reason: string): void;
  broken(error: NodeJS.ErrnoException): void;
  /** This prober cannot ask. */
  abstained(reason: string): void;
  /** The endpoint has shown this certificate. */
  shown(certificate: CertificateDates | null): void;
  /** The endpoint has reported its load. */
  reported(figures: LoadFigures): void;
  /** At the deadline `found` says what has come instead of the answer; null: nothing. */
  awaits(found: () => string | null): void;
  /** The request goes out now. */
  asked(how: { readonly reused: boolean }): void;
}

/**
 * Runs one attempt. `begin` starts it and returns what drops its connection, or keeps it if the
 * attempt passed; that is called exactly once, however the attempt ends. Late calls of `settle` are
 * ignored.
 */
export function attempt(
  timeoutMs: number,
  begin: (settle: Settle) => (passed: boolean) => void,
): Promise<ProbeResult> {
  return new Promise((resolve) => {
    let startedAt = performance.now();
    let reused = false;
    let certificate: CertificateDates | null = null;
    let figures: LoadFigures | null = null;
    let drop: ((passed: boolean) => void) | null = null;
    let ended = false;
    let hasPassed = false;
    const end = (passed: boolean, reason: string, own = false, noWayOut = false) => {
      if (ended) return;
      ended = true;
      hasPassed = passed;
      clearTimeout(timer);
      const rttMs = performance.now() - startedAt;
      drop?.(passed);
      const result = { passed, rttMs, reason, abstained: own, noWayOut, reused, certificate };
      resolve(figures === null ? result : { ...result, figures });
    };
    let instead = (): string | null => null;
    const timer = setTimeout(() => {
      end(false, `${instead() ?? "no answer"} within ${timeoutMs} ms`);
    }, timeoutMs);
    const settle: Settle = {
      passed: (reason, agoMs = 0) => {
        // An age beyond the start comes from a clock that was set meanwhile.
        if (startedAt + agoMs <= performance.now()) startedAt += agoMs;
        end(true, reason);
      },
      failed: (reason) => end(false, reason),
      broken: (error) => {
        const code = error.code ?? "";
        const reason = REASONS[code] ?? (code || error.message);
        end(false, reason, OWN_FAULTS.has(code), NO_WAY_OUT.has(code));
      },
      abstained: (reason) => end(false, reason, true),
      shown: (dates) => {
        certificate = dates;
      },
      reported: (found) => {
        figures = found;
      },
      awaits: (found) => {
        instead = found;
      },
      asked: (how) => {
        startedAt = performance.now();
        reused = how.reused;
      },
    };
    try {
      drop = begin(settle);
    } catch (error) {
      // Settings that the runtime refuses, such as a path with a line end in it.
      settle.broken(error as NodeJS.ErrnoException);
    }
    // It may have ended before `begin` returned what drops it.
    if (ended) drop?.(hasPassed);
  });
}

/** The result of an attempt that cannot be made until the operator acts. */
export function blocked(reason: string): ProbeResult {
  const nothing = { passed: false, rttMs: 0, noWayOut: false, reused: false, certificate: null };
  return { ...nothing, reason, abstained: true, blocked: true };
}

/** For a plug-in that keeps no connections: its code is loaded before its first attempt begins. */
export function lazyRunner(load: () => Promise<ProbeRunner["run"]>): ProbeRunner {
  let loading: Promise<ProbeRunner["run"]> | undefined;
  return {
    run(target) {
      loading ??= load();
      return loading.then(
        (run) => run(target),
        (error) => {
          loading = undefined;
          return blocked(`the ${target.probe.kind} probe cannot be loaded: ${reasonOf(error)}`);
        },
      );
    },
    retain: () => {},
  };
}

/** Reported by the peer, or detected by us (RFC 7301 §3.2). */
export const NOT_THIS_PROTOCOL = "the port speaks TLS, but not this protocol";

const REASONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset",
  EHOSTUNREACH: "host unreachable",
  ENETUNREACH: "network unreachable",
  ENETDOWN: "network down",
  ETIMEDOUT: "connection timed out",
  HPE_HEADER_OVERFLOW: "the headers of the response are too large",
  HPE_UNEXPECTED_CONTENT_LENGTH: "the response has more than one Content-Length",
  ERR_HTTP2_ERROR: "the port does not speak HTTP/2",
  ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL: NOT_THIS_PROTOCOL,
  ERR_SSL_WRONG_VERSION_NUMBER: "the port does not speak TLS",
  EMFILE: "the prober has no free file descriptor",
  EADDRNOTAVAIL: "the prober has no free local address or port",
  EAFNOSUPPORT: "the prober's machine does not have this address family",
};

/** See src/steering/health/abstain.ts. */
const NO_WAY_OUT: ReadonlySet<string> = new Set([
  "ENETUNREACH",
  "EHOSTUNREACH",
  "ENETDOWN",
  "EADDRNOTAVAIL",
  "EAFNOSUPPORT",
]);

const OWN_FAULTS: ReadonlySet<string> = new Set([
  "EMFILE",
  "ENFILE",
  "ENOMEM",
  "ENOBUFS",
  "EAGAIN",
  "EADDRNOTAVAIL",
  "EAFNOSUPPORT",
  "EPERM",
]);
