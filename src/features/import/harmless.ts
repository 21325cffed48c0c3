// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises the settings of other servers that change no answer: those for their process, files,
 * logs, tuning, control and resolver. Such a setting still gets a "not mapped" note, but one that
 * is marked as harmless.
 */
import { type Draft, note, type Place } from "./draft.ts";

const HARMLESS = new RegExp(
  `^(?:${[
    // The process and its files.
    "pid-?file|user(?:name)?|chroot|rundir|debug-mode|daemon|coresize|datasize|stacksize|files|lock-file|dbus-.*",
    "database|difffile|xfrdfile|xfrdir|timer-db|.*-directory|session-key.*|bindkeys-file|random-device",
    "(?:dump|secroots|recursing|(?:mem)?statistics)-file|journal.*|max-journal-.*|masterfile-style|zonefiles?-(?:sync|write|check)",
    // Logs, statistics and control.
    "log|logging|logfile|log-.*|verbosity|querylog|.*statistics.*|zonestats|zone-stats-file|metrics-.*|mod-stats.*|dnstap.*|mod-dnstap.*",
    "controls?|remote-control",
    // Tuning.
    "server-count|.*-workers|.*cpu-affinity|reuseport|.*-reuseport|socket-affinity|ip-transparent|ip-freebind|async-start",
    ".*-buffer(?:-size)?|tcp-(?:mss|fastopen|listen-queue|query-count)|outgoing-tcp-mss|xfrd-.*|reserved-sockets|serial-query-rate",
    "transfers-(?:in|out|per-ns)|transfer-format|interface-interval|cleaning-interval|notify-(?:rate|delay|retry)|startup-notify-rate",
    "semantic-checks|check-.*|edns-udp-size",
    // With this value the other server does what Azimuth does.
    "(?:minimal-responses|minimal-any|refuse-any|allow-axfr-fallback|dnssec-enable) (?:yes|true|1)",
    "(?:round-robin|answer-rotation) (?:no|off|false)",
    // Only for recursive queries.
    "dnssec-(?:validation|lookaside)|(?:managed|trusted)-keys|trust-anchors|max-n?cache-.*|recursive-clients|prefetch",
    "empty-zones-enable|disable-empty-zone|qname-minimization|query-source.*|additional-from-.*|fetch-glue|forward(?:ers)?",
    "allow-recursion(?:-on)?|allow-query-cache(?:-on)?|auth-nxdomain",
  ].join("|")})(?: |$)`,
  "i",
);

/**
 * Adds the note "`text` is not mapped". `key` is the name of the setting, optionally followed by a
 * space and its value. It defaults to the last word of `text`.
 */
export function noteUnmapped(
  draft: Draft,
  at: Place,
  text: string,
  key = text.split(" ").at(-1)!,
): void {
  note(draft, at, `${text} is not mapped`, HARMLESS.test(key) ? { kind: "none" } : undefined);
}
