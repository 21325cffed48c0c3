// SPDX-License-Identifier: Apache-2.0
/** Decodes the rows of `signing` and the `dnssec` of zones, and checks that their times fit together. */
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

/** `broken`: ids of rows whose errors are reported already. */
export function createDnssecDecoder(
  policies: readonly SigningPolicy[],
  broken: ReadonlySet<string>,
  { placeOf, faults }: Findings,
): DnssecDecoder {
  return ({ dnssec: written }, path, inherited) => {
    if (written === undefined) return inherited;
    const read = readDnssec(written, policies);
    if (typeof read !== "string") return read;
    if (!broken.has(`${written}`)) {
      faults.push(fault("CONFIG_REFERENCE", placeOf([...path, "dnssec"]), read));
    }
    return {};
  };
}

const secsOf = (days: number): number => Math.max(1, Math.round(days * DAY_SECS));

function addressesOf(written: readonly string[]): readonly string[] {
  const servers = written.map((text) => parseServer(text, 53));
  return [...new Set(servers.flatMap((one) => (typeof one === "string" ? [] : printServer(one))))];
}

export function decodeSigning(id: string, fields: SigningFields, found: Findings): SigningPolicy {
  const { algorithm, denial, validityDays, zskDays, kskDays } = fields;
  const usualPart = DEFAULT_SIGNING.renewSecs / DEFAULT_SIGNING.validitySecs;
  const policy: SigningPolicy = {
    id,
    ...(algorithm !== undefined && { algorithm: SIGNING_ALGORITHMS[algorithm] }),
    ...(denial !== undefined && { denial }),
    validitySecs: secsOf(validityDays),
    renewSecs: secsOf(fields.renewDays ?? validityDays * usualPart),
    ...(zskDays !== undefined && { zskSecs: secsOf(zskDays) }),
    ...(kskDays !== undefined && { kskSecs: secsOf(kskDays) }),
    dnskeyTtlSecs: fields.dnskeyTtlSecs,
    marginSecs: fields.marginSecs,
    parentCheckSecs: fields.parentCheckSecs,
    parents: addressesOf(fields.parents),
    providers: addressesOf(fields.providers),
    ...(fields.replaceSignatures && { replacesSignatures: true }),
    ...(fields.imported && { awaitsImport: true }),
  };
  checkSigning(policy, found);
  return policy;
}

function checkSigning(policy: SigningPolicy, { placeOf, faults }: Findings): void {
  const { id, validitySecs, renewSecs, dnskeyTtlSecs, marginSecs } = policy;
  const add = (key: FaultKey, field: string, detail: string): void => {
    faults.push(fault(key, placeOf(["signing", id, field]), detail));
  };
  if (["on", "off", "true", "false"].includes(id)) {
    const detail = `${id} is a reserved value of dnssec: choose another id`;
    faults.push(fault("CONFIG_VALUE", placeOf(["signing", id], "key"), detail));
  }
  const leftSecs = validitySecs - renewSecs;
  if (leftSecs <= 0) {
    const detail =
      "renewDays must be less than validityDays, or signatures expire before they are renewed";
    add("CONFIG_VALUE", "renewDays", detail);
  } else if (leftSecs < dnskeyTtlSecs) {
    const detail = `a signature has ${leftSecs} seconds left when it is replaced, but dnskeyTtlSecs is ${dnskeyTtlSecs}, so it can expire in caches: raise validityDays, or lower dnskeyTtlSecs`;
    add("DNSSEC_TIMES", "validityDays", detail);
  }
  const waitSecs = dnskeyTtlSecs + marginSecs;
  for (const [field, secs] of [
    ["zskDays", policy.zskSecs],
    ["kskDays", policy.kskSecs],
  ] as const) {
    if (secs === undefined || secs > waitSecs) continue;
    const detail = `a key would live ${secs} seconds, but its successor must first be published for ${waitSecs} seconds (dnskeyTtlSecs plus marginSecs): raise ${field}`;
    add("DNSSEC_TIMES", field, detail);
  }
}
