// SPDX-License-Identifier: Apache-2.0
/**
 * Defines the interface of probe plug-ins, and `runProbeAttempt`, with which each of them runs one check of
 * one target.
 *
 * An attempt has one deadline for connecting and answering together: an endpoint that accepts a
 * connection and then sends nothing is as dead as one that does not accept it. The attempt
 * *settles* (gets its result) exactly once. Then it drops its connection, unless it passed and the
 * plug-in keeps that (connection-pool.ts).
 *
 * Some errors only show that this prober cannot send probes: no file descriptors, no free port, no
 * IPv6 in the kernel. Then it *abstains* (gives no verdict), because a local problem must not take
 * every endpoint down at once. Other errors mean that there is no route to the target (`noWayOut`).
 * Their cause may be on either side, so src/steering/health/abstain.ts decides by the results of
 * the other targets.
 */

import type { SecureContext } from "node:tls";
import type { SecretHeader } from "../../base/common/probe.ts";
import { reasonOf } from "../../base/common/reason.ts";
import type { CertificateDates, LoadFigures, ProbeTarget } from "../health/types.ts";

export interface ProbeResult {
  readonly passed: boolean;
  /**
   * Time from sending the request, or from the start if there is none, to the end of the attempt.
   */
  readonly rttMs: number;
  /** A short text about the outcome, for the operator. */
  readonly reason: string;
  /** The prober could not send the probe. `passed` is false. */
  readonly abstained: boolean;
  /** The prober abstained, and will keep doing so until the operator acts on `reason`. */
  readonly blocked?: true;
  /** No verdict about the target is available. `passed` is false. */
  readonly noVerdict?: true;
  /** A problem to show in the server's status, although there is a result. */
  readonly warning?: string;
  /**
   * The error means that there is no route to the target. The cause may be this prober's network.
   */
  readonly noWayOut: boolean;
  /** The request used the connection of an earlier round. */
  readonly reused: boolean;
  /**
   * The dates of the certificate that the endpoint presented on this connection; null without one.
   */
  readonly certificate: CertificateDates | null;
  /** The reported load, if this was a request for load and it passed. */
  readonly figures?: LoadFigures;
  /** The endpoint has answered with a redirect, whose end decides. */
  readonly location?: string;
}

export interface ProbePlugin {
  /** The `kind`s of the probes that it carries out. */
  readonly kinds: readonly ProbeTarget["probe"]["kind"][];
  /** Called once for each prober. The runner owns the kept connections. */
  start(tools: ProbeTools): ProbeRunner;
}

export interface ProbeRunner {
  /** One attempt. Never rejects; settles within the probe's timeout. */
  run(target: ProbeTarget): Promise<ProbeResult>;
  /** Closes connections that are kept for other targets than these. */
  retain(keys: ReadonlySet<string>): void;
}

/** A plug-in's access to files and to the native addon. */
export interface ProbeTools {
  /**
   * Returns a TLS context that trusts the authorities in the file `ca` ("" for those of the
   * system), with an optional client certificate. A returned string is the error message.
   */
  readonly secureContext: (
    ca: string,
    certificate?: string,
    key?: string,
  ) => SecureContext | string;
  /** Reads the token in a file, or returns the error. */
  readonly tokenOf: (file: string) => string | Error;
  /** Reads the current value of a secret header from its file, or returns the error. */
  readonly secretOf: (secret: SecretHeader) => string | Error;
  /** Loads the addon. */
  readonly loadIcmp: () => Promise<OpenIcmp>;
}

/** A returned string explains what the operator must change. */
export type OpenIcmp = (family: 4 | 6) => IcmpSocket | string | NodeJS.ErrnoException;

/** A non-blocking socket. Messages begin with their ICMP header. */
export interface IcmpSocket {
  send(address: string, message: Uint8Array): NodeJS.ErrnoException | null;
  /**
   * Returns the next message, valid until the next call, and the time since it arrived. Null if
   * there is none.
   */
  receive(): { readonly message: Uint8Array; readonly ageMs: number } | null;
  close(): void;
}

/**
 * The callbacks of an attempt. `passed`, `redirected`, `failed`, `broken` and `abstained` end it; the
 * others record details for its result.
 */
export interface Settle {
  /** `agoMs`: the answer arrived that long before this call. */
  passed(reason: string, agoMs?: number): void;
  /** Like `passed`, but with the `location` that is to be asked next. */
  redirected(reason: string, location: string): void;
  /** The endpoint has answered wrongly. */
  failed(reason: string): void;
  /**
   * Ends the attempt with a socket or protocol error. Its code decides whether the prober abstains.
   */
  broken(error: NodeJS.ErrnoException): void;
  /** This prober cannot send the probe. */
  abstained(reason: string): void;
  /** The endpoint has presented this certificate. */
  shown(certificate: CertificateDates | null): void;
  /** The endpoint has reported its load. */
  reported(figures: LoadFigures): void;
  /**
   * Registers a function that describes, at the timeout, what arrived instead of the answer; null
   * if nothing did.
   */
  awaits(found: () => string | null): void;
  /** Call it when the request is sent. The round trip is measured from then. */
  asked(how: { readonly reused: boolean }): void;
}

/**
 * Runs one attempt. `begin` starts it and returns a cleanup function, which drops the connection
 * or, if the attempt passed, may keep it. The cleanup is called exactly once, however the attempt
 * ends. Late calls of `settle` are ignored.
 */
export function runProbeAttempt(
  timeoutMs: number,
  begin: (settle: Settle) => (passed: boolean) => void,
): Promise<ProbeResult> {
  return new Promise((resolve) => {
    let startedAt = performance.now();
    let reused = false;
    let certificate: CertificateDates | null = null;
    let extra: Pick<ProbeResult, "figures" | "location"> | null = null;
    let cleanUp: ((passed: boolean) => void) | null = null;
    let ended = false;
    let hasPassed = false;

    const end = (passed: boolean, reason: string, abstained = false, noWayOut = false) => {
      if (ended) return;
      ended = true;
      hasPassed = passed;
      clearTimeout(timer);

      const rttMs = performance.now() - startedAt;
      cleanUp?.(passed);
      const result = { passed, rttMs, reason, abstained, noWayOut, reused, certificate };
      resolve(extra === null ? result : { ...result, ...extra });
    };

    let describePartialReply = (): string | null => null;
    const timer = setTimeout(() => {
      end(false, `${describePartialReply() ?? "no answer"} within ${timeoutMs} ms`);
    }, timeoutMs);

    const settle: Settle = {
      passed: (reason, agoMs = 0) => {
        // Ignore an age that reaches back before the start: the clock was set in the meantime.
        if (startedAt + agoMs <= performance.now()) startedAt += agoMs;
        end(true, reason);
      },
      redirected: (reason, location) => {
        extra = { location };
        end(true, reason);
      },
      failed: (reason) => end(false, reason),
      broken: (error) => {
        const code = error.code ?? "";
        const reason = REASONS[code] ?? (code || error.message);
        // The last two arguments are `abstained` and `noWayOut`. Some codes are both.
        end(false, reason, OWN_FAULTS.has(code), NO_WAY_OUT.has(code));
      },
      /** The third argument is `abstained`. */
      abstained: (reason) => end(false, reason, true),
      shown: (dates) => {
        certificate = dates;
      },
      reported: (figures) => {
        extra = { figures };
      },
      awaits: (describe) => {
        describePartialReply = describe;
      },
      asked: (how) => {
        startedAt = performance.now();
        reused = how.reused;
      },
    };

    try {
      cleanUp = begin(settle);
    } catch (error) {
      // The runtime has refused a setting, such as a path with a line break in it.
      settle.broken(error as NodeJS.ErrnoException);
    }
    // The attempt may have ended before `begin` returned its cleanup function.
    if (ended) cleanUp?.(hasPassed);
  });
}

/** The result of an attempt that cannot be made until the operator acts. */
export function blockedResult(reason: string): ProbeResult {
  const emptyResult = {
    passed: false,
    rttMs: 0,
    noWayOut: false,
    reused: false,
    certificate: null,
  };
  return { ...emptyResult, reason, abstained: true, blocked: true };
}

/**
 * Creates a runner whose code is loaded just before its first attempt. For plug-ins that keep no
 * connections.
 */
export function createLazyRunner(load: () => Promise<ProbeRunner["run"]>): ProbeRunner {
  let loading: Promise<ProbeRunner["run"]> | undefined;
  return {
    run(target) {
      loading ??= load();
      return loading.then(
        (run) => run(target),
        (error) => {
          // The next attempt tries to load it again.
          loading = undefined;
          return blockedResult(
            `the ${target.probe.kind} probe cannot be loaded: ${reasonOf(error)}`,
          );
        },
      );
    },
    retain: () => {},
  };
}

/** The reason when ALPN fails, whether the peer reports it or we detect it (RFC 7301 §3.2). */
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

/** Errors that mean that there is no route to the target. See src/steering/health/abstain.ts. */
const NO_WAY_OUT: ReadonlySet<string> = new Set([
  "ENETUNREACH",
  "EHOSTUNREACH",
  "ENETDOWN",
  "EADDRNOTAVAIL",
  "EAFNOSUPPORT",
]);

/** Errors that show a problem of the prober itself, which then abstains. */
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
