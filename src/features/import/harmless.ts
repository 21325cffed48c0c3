// SPDX-License-Identifier: Apache-2.0
/** Settings of other servers that change no answer: their process, files, logs, tuning, control and resolver. */
import { type Draft, note, type Place } from "./draft.ts";

const HARMLESS = new RegExp(
  `^(?:${[
    // The process and its files.
    "pid-?file|user(?:name)?|chroot|rundir|debug-mode|daemon|coresize|datasize|stacksize|files|lock-file|dbus-.*",
    "database|difffile|xfrdfile|xfrdir|zonelistfile|.*-directory|session-key.*|bindkeys-file|random-device",
    "(?:dump|secroots|recursing|(?:mem)?statistics)-file|journal.*|max-journal-.*|masterfile-style|zonefiles?-(?:sync|write|check)",
    // Logs, statistics and control.
    "log|logging|logfile|log-.*|verbosity|querylog|.*statistics.*|zonestats|metrics-.*|mod-stats.*|dnstap.*|mod-dnstap.*",
    "controls?|remote-control",
    // Tuning.
    "server-count|.*-workers|.*cpu-affinity|reuseport|.*-reuseport|socket-affinity|ip-transparent|ip-freebind|async-start",
    ".*-buffer(?:-size)?|tcp-(?:mss|fastopen|listen-queue|query-count)|outgoing-tcp-mss|xfrd-.*|reserved-sockets|serial-query-rate",
    "transfers-(?:in|out|per-ns)|transfer-format|interface-interval|cleaning-interval|notify-(?:rate|delay)|startup-notify-rate",
    "semantic-checks|check-.*|round-robin|rrset-order|minimal-(?:responses|any)|refuse-any|auth-nxdomain",
    // Only for recursive queries.
    "dnssec-(?:validation|enable|lookaside)|(?:managed|trusted)-keys|trust-anchors|max-n?cache-.*|recursive-clients|prefetch",
    "empty-zones-enable|disable-empty-zone|qname-minimization|query-source.*|additional-from-.*|fetch-glue|forward(?:ers)?",
    "allow-recursion(?:-on)?|allow-query-cache(?:-on)?",
  ].join("|")})$`,
  "i",
);

/** `text` ends with the name of the setting, unless that is given. */
export function noteUnmapped(
  draft: Draft,
  at: Place,
  text: string,
  key = text.split(" ").at(-1)!,
): void {
  note(draft, at, `${text} is not mapped`, HARMLESS.test(key) ? { kind: "none" } : undefined);
}
