// SPDX-License-Identifier: Apache-2.0
/** A zone as a resource: where it comes from, its settings, and what a change of it can lead to. */
import { hash } from "node:crypto";
import type { Converted } from "../../formats/convert.ts";
import type { RecordNote } from "../../formats/records.ts";
import type { Holder } from "../../http/rights.ts";
import { shownSettings } from "../../merge/settings/field-changes.ts";
import { remoteAt } from "../../resource/address-remote.ts";
import { resourceOf } from "../../resource/changes.ts";
import { isSecondary } from "../../resource/roles.ts";
import { printServer } from "../../resource/server-address.ts";
import type { SteeredNames, Zone } from "../../resource/types.ts";
import type { ZoneSettings } from "../../resource/zone-settings.ts";
import type { StoredZone } from "../../runtime-config/stored-zone-rows.ts";
import type { Host } from "../../service-host/service.ts";
import type { Transaction } from "../../store/transaction.ts";
import type { RRset } from "../../zone/records.ts";
import type { ResourceDocument } from "./schemas.ts";

/** What can be changed of a zone, beside its records. */
export interface ZoneProperties {
  /** Empty unless the zone was made by API. */
  readonly settings: ZoneSettings;
  readonly attributes: StoredZone["attributes"];
}

export interface ZoneResource extends ZoneProperties {
  readonly zone: string;
  readonly origin: "api" | "file" | "catalog";
  readonly role: "primary" | "secondary" | "forward";
  /** It lists zones for this server to serve. */
  readonly isCatalog: boolean;
  /** Without the offset of signing; 0 without data. */
  readonly serial: number;
  /** The addresses of all its primaries, with their ports. */
  readonly primaries: readonly string[];
  /** The ETag of its properties. */
  readonly tag: string;
}

export interface NewZone {
  readonly settings?: ZoneSettings | undefined;
  readonly attributes?: ZoneProperties["attributes"] | undefined;
  /** Its records, with owners in lower case; or the text of a zone file. */
  readonly sets?: readonly RRset[] | undefined;
  readonly text?: string | undefined;
  /** `sets` are not new, so they are not refused for what was served, such as an ALIAS with several targets. */
  readonly wereServed?: boolean;
  /** The export that `text` was made of. `nameservers` then replace its own. */
  readonly converted?: Converted | undefined;
  /** For its NS records, instead of those of `zoneTemplate`. */
  readonly nameservers?: readonly string[] | undefined;
  /** The records of another signer are left out. */
  readonly dropSignatures?: boolean | undefined;
  /** Without any name server it is made all the same, as clients of PowerDNS expect. */
  readonly mayLackNs?: boolean;
  /** Its first serial, from that of its own SOA; null if the SOA comes from `zoneTemplate`. */
  readonly serialOf?: (own: number | null) => number;
  /** The steered names that `also` gives it, for the check of its records. */
  readonly steered?: SteeredNames;
}

export interface FieldProblem {
  readonly field: string;
  readonly detail: string;
}

export type ZoneFailure =
  /** `conflict`: a condition does not hold. */
  | {
      readonly outcome: "forbidden" | "missing" | "exists" | "conflict" | "unavailable";
      readonly reason: string;
    }
  | {
      readonly outcome: "refused";
      readonly reason: string;
      readonly errors: readonly FieldProblem[];
    };

export type ZoneOutcome =
  | {
      readonly outcome: "done";
      /** As it is now, or would be; of a deleted zone, as it was. */
      readonly resource: ZoneResource;
      /** Servers and followers that could not be reached. */
      readonly absent: readonly string[];
      readonly warnings: readonly string[];
      readonly contents?: ResourceDocument["contents"];
      /** On given records that are left out or changed. */
      readonly notes?: readonly RecordNote[] | undefined;
    }
  | ZoneFailure;

type Rows = Pick<Transaction, "reads" | "writes">;

export interface ZoneOptions {
  /** The caller, for its rights and for the history. */
  readonly holder?: Holder;
  /** The id of the change that this one takes back. */
  readonly undoes?: string;
  /** For a secondary that becomes a primary: its records, in the place of the served ones. */
  readonly sets?: readonly RRset[] | undefined;
  readonly refusesHarm?: boolean;
  readonly dryRun?: boolean | undefined;
  /** Other rows of the same transaction, written after those of the zone. Called for each attempt. */
  readonly also?: (() => Rows | ZoneFailure | Promise<Rows | ZoneFailure>) | undefined;
  /** For a change: ETags, one of which its properties must have. */
  readonly ifMatch?: readonly string[] | undefined;
  /** For a secondary that becomes a primary: the records of its signer are left out. */
  readonly dropSignatures?: boolean | undefined;
  /** For a deletion: the serial that the zone must have. */
  readonly serial?: number | undefined;
}

export function refused(reason: string, errors: readonly FieldProblem[] = []): ZoneFailure {
  return { outcome: "refused", reason, errors };
}

type Parts = Pick<Host, "catalogs" | "configuration" | "storedZones" | "loop">;

export function originOf({ catalogs }: Pick<Host, "catalogs">, zone: Zone): ZoneResource["origin"] {
  if (zone.isFromApi) return "api";
  return catalogs.memberOf(zone.apex) === null ? "file" : "catalog";
}

/** `row`: instead of the one that the zone has. */
export function describeZone(
  host: Parts,
  zone: Zone,
  row = host.storedZones.rowOf(zone.apex),
): ZoneResource {
  const { apex, transfer, forward } = zone;
  const { state } = host.configuration.state.loaded;
  const { remotes } = state;
  const own = row?.exported
    ? shownSettings(state, zone, row.exported)
    : zone.isFromApi && row?.settings;
  const settings = own || {};
  const attributes = row?.attributes ?? {};
  const addressesOf = (id: string) => (resourceOf(remotes, id) ?? remoteAt(id))?.addresses ?? [];
  return {
    zone: apex,
    origin: originOf(host, zone),
    role: forward !== undefined ? "forward" : isSecondary(zone) ? "secondary" : "primary",
    isCatalog: Boolean(transfer.catalog),
    serial: host.loop.signing.sourceSerial(apex) ?? 0,
    settings,
    primaries: transfer.primaries.flatMap(addressesOf).map(printServer),
    attributes,
    tag: `"${hash("sha256", JSON.stringify([settings, attributes])).slice(0, 16)}"`,
  };
}
