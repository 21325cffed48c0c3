// SPDX-License-Identifier: Apache-2.0
/**
 * Targets whose verdict comes from outside: by API, from a file, or from a command.
 *
 * A verdict is about a subject: `pool/endpoint`, an address, or a host name. A target has all subjects that
 * mean it. One verdict `down` among them decides, so nobody overrules the report of a failure by accident.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";
import { plainId } from "../../base/common/staged-id.ts";
import type { ProbedEndpoint, ProbeSettings, ProbeTarget } from "./types.ts";

export interface Verdict {
  readonly state: "up" | "down";
  /** Free text; "" for none. */
  readonly reason: string;
}

const ENDPOINT = /^[A-Za-z0-9][\w.-]*\/[^\s/\p{C}]+$/u;
/** It cannot be taken for an option, and no shell gives any of its characters a meaning. */
const HOST = /^[a-z0-9_][a-z0-9_-]*(?:\.[a-z0-9_-]+)*$/;
const SUBJECT_MAX = 255;

/** The form in which subjects are compared; null if the text is none. */
export function subjectOf(text: string): string | null {
  if (text.length > SUBJECT_MAX) return null;
  // A prefix is no endpoint.
  if (text.includes("/")) return ENDPOINT.test(text) && !isPrefix(text) ? text : null;
  const octets = addressFromText(text);
  return octets === null ? hostOf(text) : addressText(octets);
}

const isPrefix = (text: string): boolean => /^\d+(?:\.\d+){3}\/\d+$/.test(text);

function hostOf(text: string): string | null {
  const name = text.toLowerCase().replace(/\.$/, "");
  // With only digits it is a mistyped address.
  return HOST.test(name) && !/^[\d.]+$/.test(name) ? name : null;
}

/** The verdict that decides for a target; undefined if there is none. */
export function verdictOn<T extends Verdict>(
  { subjects = [] }: Pick<ProbeTarget, "subjects">,
  find: (subject: string) => T | undefined,
): T | undefined {
  const all = subjects.flatMap((subject) => find(subject) ?? []);
  return all.find(({ state }) => state === "down") ?? all[0];
}

/** All servers have its verdict from the store, so they neither probe it nor vote on it. */
export const isPushed = (key: string): boolean => key.startsWith('[["push"');

/** `address` is "" for an endpoint without any. A CNAME target is judged once, by its name. */
export function outsideTarget(
  probe: ProbeSettings & { readonly id?: string },
  pool: string,
  endpoint: ProbedEndpoint,
  given: string,
): ProbeTarget {
  const { kind, file, command, otherwise, maxAgeSecs, observe } = probe;
  const { v4, v6, target, host, probeAddress } = endpoint;
  const isName = host === undefined && (v4 ?? v6 ?? probeAddress) === null;
  const name = hostOf(host ?? target ?? "");
  const address = isName ? (name ?? "") : given;
  const family = address.includes(":") ? 6 : 4;
  const pace = [probe.intervalMs, probe.timeoutMs, probe.retries, probe.rise, probe.fall];
  const id = kind === "push" || observe ? plainId(probe.id ?? "") : "";
  if (kind === "command") {
    const port = endpoint.probePort || probe.port;
    const values = { address, host: name ?? address, port: String(port) };
    const words = command!.map((word, i) => (i === 0 ? word : filled(word, values)));
    const key = JSON.stringify([[kind, address], id, words, pace]);
    return { key, probe: { ...probe, command: words }, address, port: 0, family };
  }
  const written = `${plainId(pool)}/${writtenId(endpoint)}`;
  // A `probeAddress` stands for all members, so it names none of them.
  const isMember = host !== undefined && address !== "" && probeAddress === null;
  const own = isMember ? `${written}@${address}` : `${plainId(pool)}/${endpoint.id}`;
  const answered = probeAddress === null ? [] : [v4, v6].map((one) => one && subjectOf(one));
  const subjects = [...new Set([own, written, address, ...answered, name])].flatMap(
    (one) => one || [],
  );
  const settings = [file?.written, otherwise, maxAgeSecs, observe];
  const key = JSON.stringify([[kind, address], id, subjects, settings, pace]);
  return { key, probe, address, port: 0, family, subjects };
}

function writtenId({ id, from }: ProbedEndpoint): string {
  return from !== undefined && "endpoint" in from ? from.endpoint : id;
}

/** In one pass, and inside one argument. `${host}` belongs to a shell. */
function filled(word: string, values: Readonly<Record<string, string>>): string {
  return word.replace(/(?<!\$)\{(address|host|port)\}/g, (_, name: string) => values[name]!);
}
