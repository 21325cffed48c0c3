// SPDX-License-Identifier: Apache-2.0
/**
 * Finds what would be lost if this server handed over to an older program. Each program declares
 * its abilities, such as signing or the store. For each ability that the other program lacks, this
 * file lists the zones, records or endpoints that need it.
 *
 * Invariant
 *   L1  Each loss names a remedy that removes it, and that keeps the answers as they are.
 */
import { aliasOf } from "../../base/common/alias-id.ts";
import { listText } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { readStoredConfiguration } from "../../reconciler/desired/stored-steering.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Ability } from "../../runtime/threads/abilities.ts";
import { listZonesSignedHere } from "../../serving/table/find-zone.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { peekSavedZone } from "../../state/files/saved-zone.ts";
import { changedFields, isDeleted } from "../../state/merge/settings/home.ts";
import { apexOfScope, RRSET_KEYS, readZoneHead, ZONE_SCOPES } from "../../state/store/zone-rows.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { DEFAULTS, expandDefaultEntries } from "../../steering/resource/added-lists.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import {
  isChange,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { hasOwnFile, isSecondary } from "../../steering/resource/roles.ts";
import { type IndexedEndpoint, listVisibleEndpoints } from "../../steering/rules/endpoints.ts";

/** The parts of one sentence: `what`, then the names, then the remedy in brackets. */
interface Loss {
  readonly what: string;
  /** Empty if there is no such loss. */
  readonly names: readonly string[];
  readonly remedy: string;
}

/** Returns one sentence for each kind of loss. A check that fails counts as a loss. */
export function findLosses(host: Host, missing: readonly Ability[]): readonly string[] {
  return missing.flatMap((ability) => {
    try {
      return FINDERS[ability](host, missing).flatMap(({ what, names, remedy }) =>
        names.length === 0 ? [] : `${what} ${listText(names, NAMED_MAX)} (${remedy})`,
      );
    } catch (error) {
      return `everything that needs the feature "${ability}", which cannot be listed: ${reasonOf(error)}`;
    }
  });
}

const NAMED_MAX = 10;

type Finder = (host: Host, missing: readonly Ability[]) => readonly Loss[];

/** For each ability, a function that lists what would be lost without it. */
const FINDERS: Readonly<Record<Ability, Finder>> = {
  store: findStoredChanges,
  signing: ({ memory }) => [
    {
      what: "the signatures of",
      names: listZonesSignedHere(memory.table, currentRoot(memory.control)).map((apex) =>
        nameToText(apex),
      ),
      remedy: "turn signing off first",
    },
  ],
  alias({ loop }) {
    const targets = servingConfiguration(loop.core).desired.policies.flatMap(
      ({ id }) => aliasOf(id)?.target ?? [],
    );
    const remedy = "replace these records with addresses";
    return [{ what: "the addresses of ALIAS records for", names: [...new Set(targets)], remedy }];
  },
  /**
   * The saved copy of a secondary zone may be a `base` with later differences, which such a program
   * cannot read.
   */
  differences({ configuration }) {
    const names = [...configuration.desired().zones]
      .filter((zone) => isSecondary(zone) && peekSavedZone(zone.file)?.file?.base)
      .map(({ apex }) => apex);
    return [{ what: "the latest transfers of", names, remedy: "run azimuth zone retransfer" }];
  },
  /** Zones of the files that the API has deleted, or whose settings it has changed. */
  "exported-zones"({ configuration, storedZones }) {
    const { state } = configuration.state.loaded;
    const names = state.zones.flatMap(({ apex }) => {
      const row = storedZones.rowOf(apex);
      return isDeleted(state, row) || changedFields(row?.exported).length > 0 ? apex : [];
    });
    const remedy = "use the files of azimuth export";
    return [{ what: "the settings or the deletion by API of", names, remedy }];
  },
  "stored-keys"({ configuration }) {
    const names = configuration
      .desired()
      .keys.flatMap(({ id, isFromApi }) => (isFromApi ? id : []));
    return [{ what: "the TSIG keys made by API", names, remedy: "write them into section keys" }];
  },
  "stored-catalogs"({ configuration }) {
    const names = [...configuration.desired().zones].flatMap(({ apex, isFromApi, transfer }) =>
      isFromApi && transfer.catalog ? apex : [],
    );
    return [{ what: "the catalogs made by API", names, remedy: "use the files of azimuth export" }];
  },
  "private-zones"({ configuration }) {
    const names = [...configuration.desired().zones].flatMap(({ apex, transfer }) =>
      transfer.allowQuery ? apex : [],
    );
    return [
      { what: "the allowQuery of", names, remedy: "remove these zones, or make them public" },
    ];
  },
  "peer-settings"({ configuration }) {
    const names = [...configuration.desired().zones].flatMap(({ apex, transfer }) => {
      const hasCertificate = transfer.allowTransfer.some(({ certificate }) => certificate);
      return hasCertificate || transfer.zonemd || transfer.allowUpdateForwarding ? apex : [];
    });
    const what = "the zonemd, allowUpdateForwarding or client certificates of";
    return [{ what, names, remedy: "remove these settings" }];
  },
  /**
   * A zone's lists may include those of `zoneDefaults`. It loses something if they expand
   * differently without these defaults.
   */
  "added-lists"({ configuration, storedZones }) {
    const { zones, zoneDefaults } = configuration.desired();
    const names = [...zones].flatMap(({ apex }) => {
      const settings = storedZones.rowOf(apex)?.settings ?? {};
      return sameValue(expandDefaultEntries(settings, zoneDefaults), expandDefaultEntries(settings))
        ? []
        : apex;
    });
    const remedy = `write them instead of ${DEFAULTS} in the settings`;
    return [{ what: "the secondaries of zoneDefaults in", names, remedy }];
  },
  /**
   * Such a program serves each endpoint from its start, before a probe has passed. So all that are
   * down are listed.
   */
  health: (host) => [findLostVerdicts(host, () => true)],
  /**
   * Since 0.4.0 a CNAME target is probed with the `host` of its probe. A program without this
   * ability probes it differently, and has no verdict for it. If "health" is missing too, that
   * entry lists these endpoints.
   */
  "target-host"(host, missing) {
    if (missing.includes("health")) return [];
    const { desired, targets } = servingConfiguration(host.loop.core);
    // The hosts that probes name, without those that every version sends (`forceHost`).
    const hosts = new Set(
      desired.probes.flatMap((probe) => (probe.forceHost ? [] : probe.host || [])),
    );
    // The endpoint is probed at looked-up addresses, has no host of its own, and one of its targets
    // uses such a host.
    const isProbedWithProbeHost = ({ id, endpoint }: IndexedEndpoint): boolean =>
      endpoint.probeAddresses !== undefined &&
      endpoint.probe?.host === undefined &&
      (targets.endpoints.get(id)?.whole ?? []).some((key) =>
        hosts.has(host.loop.core.probed.get(key)?.probe.host ?? ""),
      );
    return [findLostVerdicts(host, isProbedWithProbeHost)];
  },
};

/**
 * Lists the endpoints that are down, which the other program would serve again. Forced states are
 * not lost, because all versions read their file.
 */
function findLostVerdicts({ loop }: Host, isLost: (endpoint: IndexedEndpoint) => boolean): Loss {
  const { endpoints, verdicts } = servingConfiguration(loop.core);
  const down = listVisibleEndpoints(endpoints).filter((endpoint, i) => {
    const { status, v4, v6, downFor, forced } = verdicts[i] ?? {};
    // Down counts as a whole, for one address family, or for some regions (`downFor`).
    return (
      !forced && ([status, v4, v6].includes("down") || downFor !== undefined) && isLost(endpoint)
    );
  });

  const remedy = "keep them out of answers with azimuth drain or azimuth force down";
  return { what: "the down state of the endpoints", names: down.map(({ id }) => id), remedy };
}

/** Reads the store itself, since the last change may not be served yet. */
function findStoredChanges({ data, configuration, store: { reader } }: Host): readonly Loss[] {
  const { state, merged } = readStoredConfiguration(
    data.configFile,
    configuration.state.loaded,
    reader,
  );
  const changed: string[] = [];
  const raised: string[] = [];

  for (const scope of reader.scopes(ZONE_SCOPES)) {
    const zone = findZoneByApex(state, apexOfScope(scope) ?? "");
    if (zone === undefined || !hasOwnFile(zone)) continue;
    const { file, serial } = readZoneHead(reader, scope);
    const hasRecords = reader.list(scope, RRSET_KEYS, { after: "", limit: 1 }).length > 0;
    if (hasRecords) changed.push(zone.apex);
    else if (file !== null && file.serial !== serial) raised.push(`${zone.apex} ${serial}`);
  }

  const exported = "use the files of azimuth export";
  return [
    {
      what: "the records changed by UPDATE or API in",
      names: changed,
      remedy: data.node.cluster ? exported : "run azimuth zone flush",
    },
    { what: "the serials", names: raised, remedy: "write higher ones into the zone files" },
    {
      what: "the zones made by API",
      names: state.zones.flatMap(({ apex, isFromStore }) => (isFromStore ? apex : [])),
      remedy: exported,
    },
    {
      // In a cluster release 0.2.0 ignores this section without an error.
      what: "the produced catalogs",
      names: (state.catalogs ?? []).map(({ apex }) => apex),
      remedy: "remove them from the configuration",
    },
    {
      what: "the changes by API of",
      names: [...(merged?.rows ?? [])].flatMap(([key, row]) =>
        isChange(row) ? resourceText(resourceKeyFromText(key)) : [],
      ),
      remedy: exported,
    },
  ];
}
