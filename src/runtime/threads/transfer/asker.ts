// SPDX-License-Identifier: Apache-2.0
/**
 * Identifies the sender of a request that reached the transfer thread (its address, TSIG key and
 * TLS certificate), and checks it against access rules such as `allowTransfer`.
 */

import { X509Certificate } from "node:crypto";
import { addressText } from "../../../base/common/address.ts";
import { TRANSPORT_TLS } from "../../../base/layout/gen/enums.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { type AccessCheck, type Client, mayPass } from "../../../serving/transfer/access.ts";
import { parsePrefix } from "../../../steering/geo/prefix.ts";
import type { AccessRule } from "../../../steering/resource/types.ts";
import { isCertificateFor, isValidNow } from "../../net/tls-files.ts";
import type { TransferContext } from "./context.ts";
import type { Asked } from "./requests.ts";
import type { SlowJob } from "./slow-jobs.ts";

export function identifyRequestSender(context: TransferContext, { job, key }: Asked): Client {
  const name = key === null ? null : nameToText(key.name);
  const configuredKey =
    name === null ? undefined : context.wanted().keys.find((candidate) => candidate.name === name);
  return describeClient(job, configuredKey?.id ?? null);
}

/** `key` is the id of the TSIG key that is attributed to the client. */
export function describeClient({ request }: SlowJob, key: string | null): Client {
  const { client, family, transport, certificate } = request;
  return {
    address: client.slice(0, family === 4 ? 4 : 16),
    key,
    tls: transport === TRANSPORT_TLS,
    ...(certificate && { hasCertificateFor: (name) => isValidFor(certificate, name) }),
  };
}

/** A resumed session may outlive the certificate of its first handshake. */
function isValidFor(der: Uint8Array, name: string): boolean {
  const certificate = new X509Certificate(der);
  return isValidNow(certificate) && (name === "any" || isCertificateFor(certificate, name));
}

/** Returns the sender's address as text, in the same form as the addresses of remotes. */
export function formatSenderAddress({ job }: Pick<Asked, "job">): string {
  const { client, family } = job.request;
  return addressText(client.subarray(0, family === 4 ? 4 : 16));
}

/** Whether the access rules admit the sender. */
export function mayAsk(
  context: TransferContext,
  rules: readonly AccessRule[],
  asked: Asked,
): boolean {
  return mayPass(parseAccessRules(rules), identifyRequestSender(context, asked));
}

/** Each list is parsed only once, because forwarded queries are frequent. */
const parsedLists = new WeakMap<readonly AccessRule[], readonly AccessCheck[]>();

export function parseAccessRules(rules: readonly AccessRule[]): readonly AccessCheck[] {
  const checks = parsedLists.get(rules) ?? rules.map(parseAccessRule);
  parsedLists.set(rules, checks);
  return checks;
}

function parseAccessRule({ prefix, key, tls, certificate }: AccessRule): AccessCheck {
  const parsed = prefix === null ? null : parsePrefix(prefix);
  return { prefix: typeof parsed === "string" ? null : parsed, key, tls, certificate };
}
