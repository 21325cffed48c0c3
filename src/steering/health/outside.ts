// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the probe targets whose verdict comes from outside: by API (kind `push`), from a file, or
 * from a command.
 *
 * A verdict is about a subject: `pool/endpoint`, an address, or a host name. A target lists all
 * subjects that refer to it. One verdict `down` among them decides, so the report of a failure
 * cannot be overruled by accident.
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
/**
 * A host name of this form cannot be mistaken for an option, and has no character that is special
 * to a shell.
 */
const HOST = /^[a-z0-9_][a-z0-9_-]*(?:\.[a-z0-9_-]+)*$/;
const SUBJECT_MAX = 255;

/** Normalizes a subject, so that it can be compared. Null if the text is no valid subject. */
export function normaliseVerdictSubject(text: string): string | null {
  if (text.length > SUBJECT_MAX) return null;
  // A network such as 192.0.2.0/24 would match the form `pool/endpoint`, but is none.
  if (text.includes("/")) return ENDPOINT.test(text) && !isPrefix(text) ? text : null;
  const octets = addressFromText(text);
  return octets === null ? normaliseHost(text) : addressText(octets);
}

const isPrefix = (text: string): boolean => /^\d+(?:\.\d+){3}\/\d+$/.test(text);

function normaliseHost(text: string): string | null {
  const name = text.toLowerCase().replace(/\.$/, "");
  // With only digits it is a mistyped address.
  return HOST.test(name) && !/^[\d.]+$/.test(name) ? name : null;
}

/** The verdict that decides for a target; undefined if there is none. */
export function findDecidingVerdict<T extends Verdict>(
  { subjects = [] }: Pick<ProbeTarget, "subjects">,
  find: (subject: string) => T | undefined,
): T | undefined {
  const verdicts = subjects.flatMap((subject) => find(subject) ?? []);
  return verdicts.find(({ state }) => state === "down") ?? verdicts[0];
}

/**
 * Whether a target's verdict is pushed by API. All servers get it from the store, so they neither
 * probe it nor vote on it. A key is JSON that begins with the kind of the probe.
 */
export const isPushed = (key: string): boolean => key.startsWith('[["push"');

/**
 * Builds the target of a probe whose verdict comes from outside. `probedAddress` is "" for an
 * endpoint without any. A CNAME target is judged once, by its name.
 */
export function createOutsideTarget(
  probe: ProbeSettings & { readonly id?: string },
  pool: string,
  endpoint: ProbedEndpoint,
  probedAddress: string,
): ProbeTarget {
  const { kind, file, command, otherwise, maxAgeSecs, observe } = probe;
  // `target` is a CNAME target. `host` is the host name that the addresses came from, and
  // `probeAddress` an address that is probed in place of the endpoint's own.
  const { v4, v6, target, host, probeAddress } = endpoint;
  const isCnameOnly = host === undefined && (v4 ?? v6 ?? probeAddress) === null;
  const name = normaliseHost(host ?? target ?? "");
  const address = isCnameOnly ? (name ?? "") : probedAddress;
  const family = address.includes(":") ? 6 : 4;

  // The key of a target has all that makes it distinct: among others the timing, and for a pushed
  // or only observing probe its id.
  const pace = [probe.intervalMs, probe.timeoutMs, probe.retries, probe.rise, probe.fall];
  const id = kind === "push" || observe ? plainId(probe.id ?? "") : "";

  if (kind === "command") {
    const port = endpoint.probePort || probe.port;
    const values = { address, host: name ?? address, port: String(port) };
    // The first word is the program, and has no placeholders.
    const words = command!.map((word, i) => (i === 0 ? word : fillPlaceholders(word, values)));
    const key = JSON.stringify([[kind, address], id, words, pace]);
    return { key, probe: { ...probe, command: words }, address, port: 0, family };
  }

  // The subjects are all names by which a verdict may mean this endpoint. For the address 192.0.2.1
  // of the endpoint `web/a` with the host a.example, they are `web/a@192.0.2.1`, `web/a`,
  // `192.0.2.1` and `a.example`.
  const configuredSubject = `${plainId(pool)}/${writtenId(endpoint)}`;
  // A `probeAddress` is shared by all addresses of a host, so it identifies none of them.
  const isAddressOfHost = host !== undefined && address !== "" && probeAddress === null;
  const endpointSubject = isAddressOfHost
    ? `${configuredSubject}@${address}`
    : `${plainId(pool)}/${endpoint.id}`;
  // With a `probeAddress`, the addresses in the answer are subjects too.
  const answeredAddresses =
    probeAddress === null
      ? []
      : [v4, v6].map((answer) => answer && normaliseVerdictSubject(answer));
  const subjects = [
    ...new Set([endpointSubject, configuredSubject, address, ...answeredAddresses, name]),
  ].flatMap((subject) => subject || []);

  // `file.written` is the path as the configuration has it.
  const settings = [file?.written, otherwise, maxAgeSecs, observe];
  const key = JSON.stringify([[kind, address], id, subjects, settings, pace]);
  return { key, probe, address, port: 0, family, subjects };
}

/**
 * The id that the configuration has. For an address of a host name, that is the id of the endpoint
 * with the name.
 */
function writtenId({ id, from }: ProbedEndpoint): string {
  return from !== undefined && "endpoint" in from ? from.endpoint : id;
}

/**
 * Replaces `{address}`, `{host}` and `{port}` in one argument, in one pass. `${host}` is left for a
 * shell.
 */
function fillPlaceholders(word: string, values: Readonly<Record<string, string>>): string {
  return word.replace(/(?<!\$)\{(address|host|port)\}/g, (_, name: string) => values[name]!);
}
