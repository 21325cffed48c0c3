// SPDX-License-Identifier: Apache-2.0
/**
 * A zone as the API shows it: its origin, role, settings and attributes. This file also has the types of the
 * requests that create, change or delete a zone, and of their outcomes. resource-changes.ts carries them out.
 */

import { hash } from "node:crypto";
import type { Converted } from "../../dns/formats/convert.ts";
import type { RecordNote } from "../../dns/formats/records.ts";
import type { RRset } from "../../dns/zone/records.ts";
import type { StoredZone } from "../../reconciler/desired/stored-zone-rows.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { FieldError } from "../../runtime/http/problem.ts";
import type { Holder } from "../../runtime/http/rights.ts";
import { type Role } from "../../state/documents/roles.ts";
import { buildShownSettings } from "../../state/merge/settings/zone-row.ts";
import type { Transaction } from "../../state/store/transaction.ts";
import { remoteFromAddressId } from "../../steering/resource/address-remote.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import type { SteeredNames, Zone } from "../../steering/resource/types.ts";
import type { ZoneSettings } from "../../steering/resource/zone-settings.ts";
import type { ResourceDocument } from "./schemas.ts";

/** The parts of a zone that the API can change, other than its records. */
export interface ZoneProperties {
  /** Empty unless the zone was made by API. */
  readonly settings: ZoneSettings;
  /** Named texts that clients store with the zone. The server does not interpret them. */
  readonly attributes: StoredZone["attributes"];
}

export interface ZoneResource extends ZoneProperties {
  /** The apex, as absolute text. */
  readonly zone: string;
  /** Where the zone is defined: by API, in the configuration files, or as a member of a catalog. */
  readonly origin: "api" | "file" | "catalog";
  readonly role: "primary" | "secondary" | "forward";
  /** The zone is a catalog (RFC 9432), whose members this server serves. */
  readonly isCatalog: boolean;
  /** The serial before signing adds its offset; 0 if the zone has no data. */
  readonly serial: number;
  /** The addresses of all its primaries, with their ports. */
  readonly primaries: readonly string[];
  /** The ETag of its properties. */
  readonly tag: string;
}

export interface NewZone {
  readonly settings?: ZoneSettings | undefined;
  readonly attributes?: ZoneProperties["attributes"] | undefined;
  /** The records, with owners in lower case. */
  readonly sets?: readonly RRset[] | undefined;
  /** A zone file, instead of `sets`. */
  readonly text?: string | undefined;
  /** The most octets that the records of `text` may take: the size of the table. */
  readonly sizeMax?: number;
  /** `sets` were served before, so checks for new records do not apply: an ALIAS may have several targets. */
  readonly wereServed?: boolean;
  /** The provider's export from which `text` was converted. `nameservers` then replace those of the export. */
  readonly converted?: Converted | undefined;
  /** The name servers for the NS records, instead of those of `zoneTemplate`. */
  readonly nameservers?: readonly string[] | undefined;
  /** Leaves out the signatures, keys and denial records of another signer. */
  readonly dropSignatures?: boolean | undefined;
  /** Takes a converted file even if the conversion changes answers. */
  readonly acceptDifferences?: boolean | undefined;
  /** Creates the zone even without name servers, as clients of PowerDNS expect. */
  readonly mayLackNs?: boolean;
  /** Chooses the first serial. `own` is that of the given SOA, or null if the SOA comes from `zoneTemplate`. */
  readonly serialOf?: (own: number | null) => number;
  /** The steered names that `ZoneOptions.also` adds. The records are checked against them. */
  readonly steered?: SteeredNames;
}

export type ZoneFailure =
  /** `conflict`: the zone does not have the ETag or the serial that the request requires. */
  | {
      readonly outcome: "forbidden" | "missing" | "exists" | "conflict" | "unavailable";
      readonly reason: string;
    }
  | {
      readonly outcome: "refused";
      readonly reason: string;
      readonly errors: readonly FieldError[];
    };

export type ZoneOutcome =
  | {
      readonly outcome: "done";
      /** The zone after the change, also in a dry run. A deleted zone is shown as it was. */
      readonly resource: ZoneResource;
      /** Servers and followers that are unreachable or late. */
      readonly absent: readonly string[];
      /** Those of `absent` that are connected, and only slow. */
      readonly late?: readonly string[];
      /** The resources that a deletion with `prunes` also deletes, such as `policy www`. */
      readonly pruned?: readonly string[];
      readonly warnings: readonly string[];
      /** In a dry run that creates a primary: a summary of its records. */
      readonly contents?: ResourceDocument["contents"];
      readonly notes?: readonly RecordNote[] | undefined;
    }
  | ZoneFailure;

type Rows = Pick<Transaction, "reads" | "writes">;

export interface ZoneOptions {
  /** The caller, for its rights and for the history. */
  readonly holder?: Holder;
  /** The id of the change that this one undoes. */
  readonly undoes?: string;
  /** The id of a removal, whose records and notes the zone gets. */
  readonly restores?: string | undefined;
  /** For a secondary that becomes a primary: its records, in the place of the served ones. */
  readonly sets?: readonly RRset[] | undefined;
  /** A harmful change is refused. Otherwise its harms are warnings. */
  readonly refusesHarm?: boolean;
  readonly dryRun?: boolean | undefined;
  /** Returns more rows for the same transaction, written after those of the zone. Called for each attempt. */
  readonly also?: (() => Rows | ZoneFailure | Promise<Rows | ZoneFailure>) | undefined;
  /** For a change: the properties must have one of these ETags. */
  readonly ifMatch?: readonly string[] | undefined;
  /** For a secondary that becomes a primary: the records of its signer are left out. */
  readonly dropSignatures?: boolean | undefined;
  /** For a deletion: the serial that the zone must have. */
  readonly serial?: number | undefined;
  readonly prunes?: boolean;
  /** The role of the caller. Only an admin may prune probes. */
  readonly role?: Role;
}

export function makeZoneRefusal(reason: string, errors: readonly FieldError[] = []): ZoneFailure {
  return { outcome: "refused", reason, errors };
}

type Parts = Pick<Host, "catalogs" | "configuration" | "storedZones" | "loop">;

export function findOrigin(
  { catalogs }: Pick<Host, "catalogs">,
  zone: Zone,
): ZoneResource["origin"] {
  if (zone.isFromApi) return "api";
  return catalogs.memberOf(zone.apex) === null ? "file" : "catalog";
}

/** A caller passes `row` to describe the zone as it will be when that row is stored. */
export function describeZone(
  host: Parts,
  zone: Zone,
  row = host.storedZones.rowOf(zone.apex),
): ZoneResource {
  const { apex, transfer, forward } = zone;
  const { state } = host.configuration.state.loaded;

  // A zone that the API has created and `azimuth export` has written to the files shows the
  // settings of the files, with later changes by API. Other zones of the files or of a catalog show
  // none.
  let settings: ZoneSettings = {};
  if (row?.exported) settings = buildShownSettings(state, zone, row.exported);
  else if (zone.isFromApi) settings = row?.settings ?? {};
  const attributes = row?.attributes ?? {};

  // A primary is the id of a remote, or an address.
  const listAddresses = (id: string) =>
    (findResource(state.remotes, id) ?? remoteFromAddressId(id))?.addresses ?? [];
  return {
    zone: apex,
    origin: findOrigin(host, zone),
    role: forward !== undefined ? "forward" : isSecondary(zone) ? "secondary" : "primary",
    isCatalog: Boolean(transfer.catalog),
    serial: host.loop.signing.sourceSerial(apex) ?? 0,
    settings,
    primaries: transfer.primaries.flatMap(listAddresses).map(printServer),
    attributes,
    tag: `"${hash("sha256", JSON.stringify([settings, attributes])).slice(0, 16)}"`,
  };
}
