// SPDX-License-Identifier: Apache-2.0
/**
 * Adds listeners for DNS over TLS to the draft. Transfers with client certificates need them.
 *
 * The other servers can close a whole listener to clients without a certificate. Azimuth answers
 * the queries of such clients, and applies all access rules without `certificate` to them. So a
 * listener is converted only on an address that also has a plain listener.
 */
import { type Draft, note, type Place } from "./draft.ts";

/** Absolute paths. */
export interface ServerTls {
  readonly certificate: string;
  readonly key: string;
  readonly clientCa?: string | undefined;
}

interface DraftNodeTls extends ServerTls {
  readonly listen: readonly string[];
}

/**
 * Returns false if the listener has to be left out. The plain listeners must be in the draft
 * already.
 */
export function addTlsListener(draft: Draft, address: string, files: ServerTls): boolean {
  const hostOf = (text: string): string => text.slice(0, text.lastIndexOf(":"));
  const covering = [hostOf(address), address.startsWith("[") ? "[::]" : "0.0.0.0", "*"];
  if (!draft.listen.some((plain) => covering.includes(hostOf(plain)))) return false;

  // A server has one certificate, and one file of authorities.
  const existing = draft.node.get("tls") as DraftNodeTls | undefined;
  const clientCa = existing?.clientCa ?? files.clientCa;
  if (existing && existing.certificate !== files.certificate) return false;
  if (files.clientCa !== undefined && files.clientCa !== clientCa) return false;

  const listen = [...new Set([...(existing?.listen ?? []), address])];
  draft.node.set("tls", { certificate: files.certificate, key: files.key, clientCa, listen });
  return true;
}

/**
 * Adds a note if the draft has no `clientCa`, without which a rule with `certificate` admits no
 * client.
 */
export function noteMissingClientCa(draft: Draft, at: Place): void {
  if ((draft.node.get("tls") as DraftNodeTls | undefined)?.clientCa !== undefined) return;
  note(
    draft,
    at,
    "transfers with a client certificate need node.tls with clientCa: add it by hand",
  );
}
