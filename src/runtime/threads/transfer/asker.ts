// SPDX-License-Identifier: Apache-2.0
/** The sender of a slow request, in the form that access rules need. */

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

export function askerOf(context: TransferContext, { job, key }: Asked): Client {
  const name = key === null ? null : nameToText(key.name);
  const known = name === null ? undefined : context.wanted().keys.find((one) => one.name === name);
  return describeClient(job, known?.id ?? null);
}

/** `key`: the id of the key that counts as its own. */
export function describeClient({ request }: SlowJob, key: string | null): Client {
  const { client, family, transport, certificate } = request;
  return {
    address: client.subarray(0, family === 4 ? 4 : 16),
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

/** Its address for people, and as remotes have theirs. */
export function addressOf({ job }: Pick<Asked, "job">): string {
  const { client, family } = job.request;
  return addressText(client.subarray(0, family === 4 ? 4 : 16));
}

/** Whether a list of the configuration lets it pass. */
export function mayAsk(
  context: TransferContext,
  rules: readonly AccessRule[],
  asked: Asked,
): boolean {
  return mayPass(checksOf(rules), askerOf(context, asked));
}

/** Each list is parsed once: forwarded queries are many. */
const parsedLists = new WeakMap<readonly AccessRule[], readonly AccessCheck[]>();

export function checksOf(rules: readonly AccessRule[]): readonly AccessCheck[] {
  const known = parsedLists.get(rules) ?? rules.map(checkOf);
  parsedLists.set(rules, known);
  return known;
}

function checkOf({ prefix, key, tls, certificate }: AccessRule): AccessCheck {
  const parsed = prefix === null ? null : parsePrefix(prefix);
  return { prefix: typeof parsed === "string" ? null : parsed, key, tls, certificate };
}
