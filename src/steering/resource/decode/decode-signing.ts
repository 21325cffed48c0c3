// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes the DNSSEC settings: the signing policies in `signing`, and the key `dnssec` of zones. It
 * checks that the times of a policy fit together.
 */
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import type { Path, PlaceOf } from "../place.ts";
import type { SigningFields } from "../schema/schema-signing.ts";
import { parseServer, printServer } from "../server-address.ts";
import {
  DAY_SECS,
  DEFAULT_SIGNING,
  type Dnssec,
  readDnssec,
  SIGNING_ALGORITHMS,
} from "../signing.ts";
import type { SigningPolicy } from "../types.ts";

interface Findings {
  readonly placeOf: PlaceOf;
  readonly faults: Fault[];
}

/** Decodes the `dnssec` of the row at `path`. Without one, the row gets `inherited`. */
export type DnssecDecoder = (
  row: { readonly dnssec?: boolean | string | undefined },
  path: Path,
  inherited: Dnssec,
) => Dnssec;

/** `broken` has the ids of the policies whose errors were already reported. */
export function createDnssecDecoder(
  policies: readonly SigningPolicy[],
  broken: ReadonlySet<string>,
  { placeOf, faults }: Findings,
): DnssecDecoder {
  return ({ dnssec: written }, path, inherited) => {
    if (written === undefined) return inherited;

    const decoded = readDnssec(written, policies);
    if (typeof decoded !== "string") return decoded;
    if (!broken.has(`${written}`)) {
      faults.push(fault("CONFIG_REFERENCE", placeOf([...path, "dnssec"]), decoded));
    }
    return {};
  };
}

const daysToSecs = (days: number): number => Math.max(1, Math.round(days * DAY_SECS));

function normalizeServers(written: readonly string[]): readonly string[] {
  const servers = written.map((text) => parseServer(text, 53));
  return [
    ...new Set(
      servers.flatMap((server) => (typeof server === "string" ? [] : printServer(server))),
    ),
  ];
}

export function decodeSigning(
  id: string,
  fields: SigningFields,
  findings: Findings,
): SigningPolicy {
  const { algorithm, denial, validityDays, zskDays, kskDays } = fields;
  const defaultRenewRatio = DEFAULT_SIGNING.renewSecs / DEFAULT_SIGNING.validitySecs;
  const policy: SigningPolicy = {
    id,
    ...(algorithm !== undefined && { algorithm: SIGNING_ALGORITHMS[algorithm] }),
    ...(denial !== undefined && { denial }),
    validitySecs: daysToSecs(validityDays),
    renewSecs: daysToSecs(fields.renewDays ?? validityDays * defaultRenewRatio),
    ...(zskDays !== undefined && { zskSecs: daysToSecs(zskDays) }),
    ...(kskDays !== undefined && { kskSecs: daysToSecs(kskDays) }),
    dnskeyTtlSecs: fields.dnskeyTtlSecs,
    marginSecs: fields.marginSecs,
    parentCheckSecs: fields.parentCheckSecs,
    parents: normalizeServers(fields.parents),
    providers: normalizeServers(fields.providers),
    ...(fields.replaceSignatures && { replacesSignatures: true }),
    ...(fields.imported && { awaitsImport: true }),
  };

  checkSigning(policy, findings);
  return policy;
}

function checkSigning(policy: SigningPolicy, { placeOf, faults }: Findings): void {
  const { id, validitySecs, renewSecs, dnskeyTtlSecs, marginSecs } = policy;
  const addFault = (key: FaultKey, field: string, detail: string): void => {
    faults.push(fault(key, placeOf(["signing", id, field]), detail));
  };

  if (["on", "off", "true", "false"].includes(id)) {
    const detail = `${id} is a reserved value of dnssec: choose another id`;
    faults.push(fault("CONFIG_VALUE", placeOf(["signing", id], "key"), detail));
  }

  const remainingSecs = validitySecs - renewSecs;
  if (remainingSecs <= 0) {
    const detail =
      "renewDays must be less than validityDays, or signatures expire before they are renewed";
    addFault("CONFIG_VALUE", "renewDays", detail);
  } else if (remainingSecs < dnskeyTtlSecs) {
    const detail = `a signature has ${remainingSecs} seconds left when it is replaced, but dnskeyTtlSecs is ${dnskeyTtlSecs}, so it can expire in caches: raise validityDays, or lower dnskeyTtlSecs`;
    addFault("DNSSEC_TIMES", "validityDays", detail);
  }

  const waitSecs = dnskeyTtlSecs + marginSecs;
  for (const [field, secs] of [
    ["zskDays", policy.zskSecs],
    ["kskDays", policy.kskSecs],
  ] as const) {
    if (secs === undefined || secs > waitSecs) continue;
    const detail = `a key would live ${secs} seconds, but its successor must first be published for ${waitSecs} seconds (dnskeyTtlSecs plus marginSecs): raise ${field}`;
    addFault("DNSSEC_TIMES", field, detail);
  }
}
