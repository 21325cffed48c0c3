// SPDX-License-Identifier: Apache-2.0
/** Applies the rows of release-changes.ts to what this server serves, and finds the names that each concerns. */
import { networkInterfaces } from "node:os";
import { isHidden } from "../../base/alias-id.ts";
import { Type } from "../../dns/iana.ts";
import { nameFromText, nameToText, parentName } from "../../dns/names.ts";
import type { UpgradeDifference } from "../../documents/documents.ts";
import { served } from "../../planning/state.ts";
import { zoneAt } from "../../resource/changes.ts";
import { isPrimary } from "../../resource/roles.ts";
import { namesIn, policiesIn } from "../../resource/steered-names.ts";
import type { DesiredState, Zone } from "../../resource/types.ts";
import type { Host } from "../../service-host/service.ts";
import { isKeyState } from "../../sign/key-state.ts";
import { KEY_SCOPES, readKeyRow } from "../../store/key-rows.ts";
import { aliasOwners } from "../../table/alias-nodes.ts";
import { currentRoot } from "../../table/publish.ts";
import { sourceZone, zoneNode } from "../../table/zone-records.ts";
import { isEarlierRelease } from "./previous-release.ts";
import { findAffected, RELEASE_CHANGES, type Setting } from "./release-changes.ts";

/** Endpoints and names in one difference. A zone may have a million steered names. */
const LISTED_MAX = 1000;

export function findDifferences(host: Host, from: string): UpgradeDifference[] {
  const { core } = host.loop;
  const setting: Setting = {
    state: served(core).desired,
    node: host.data.node,
    hasIpv6: hasIpv6Address(),
    listRegions: (map) => core.maps.get(map)?.regions ?? [],
    signedChildren: listSignedChildren(host),
  };

  const changes = RELEASE_CHANGES.filter(({ since }) => isEarlierRelease(from, since));
  return changes.flatMap((row) => {
    const { endpoints, policies, zones } = findAffected(row, setting);
    const names = [...new Set([...zones, ...listSteeredNames(host, policies)])];
    if (endpoints.length + names.length === 0) return [];

    return {
      since: row.since,
      change: row.change,
      endpoints: endpoints.slice(0, LISTED_MAX),
      endpointCount: endpoints.length,
      names: names.slice(0, LISTED_MAX).map((name) => name.replace(/(?<=.)\.$/, "")),
      nameCount: names.length,
    };
  });
}

/** With the owners of ALIAS records, which hidden policies steer. */
function* listSteeredNames(
  { loop, memory }: Host,
  policies: ReadonlySet<string>,
): Generator<string> {
  if (policies.size === 0) return;
  const hasAliases = policies.values().some(isHidden);
  const isAffected = (id: string): boolean => policies.has(id);

  for (const { apex, steered } of loop.core.desired.zones) {
    if (policiesIn(steered).some(isAffected)) {
      for (const { owner, policy } of namesIn(steered)) if (isAffected(policy)) yield owner;
    }

    const zone = hasAliases
      ? sourceZone(memory.table, currentRoot(memory.control), nameFromText(apex)!)
      : null;
    if (!zone?.aliases?.some(isAffected)) continue;
    for (const { owner, policy } of aliasOwners(memory.table, zone, zone.aliases)) {
      if (isAffected(policy)) yield owner;
    }
  }
}

/** Removed zones are among them, since they keep their keys and may have left a DS. */
function listSignedChildren({ store, loop, memory }: Host): string[] {
  if (store.trouble() !== "") return [];
  const findPolicy = (apex: string) => {
    const state = readKeyRow(store.reader, apex)?.state;
    return isKeyState(state) && state.phase !== "off" ? state.policy : null;
  };

  const apexes = store.reader.scopes(KEY_SCOPES).map((scope) => scope.slice(KEY_SCOPES.length));
  return apexes.filter((apex) => {
    const name = nameFromText(apex)!;
    const parent = findParentZone(loop.core.desired, name);
    if (parent === undefined || !isPrimary(parent) || findPolicy(parent.apex) === null)
      return false;

    const policy = findPolicy(apex);
    if (policy === null || policy.parents.length + policy.providers.length > 0) return false;

    const zone = sourceZone(memory.table, currentRoot(memory.control), nameFromText(parent.apex)!);
    return zone !== null && zoneNode(memory.table, zone, name)?.rrsets.has(Type.NS);
  });
}

function findParentZone(state: DesiredState, name: Uint8Array): Zone | undefined {
  const above = parentName(name);
  return above === null
    ? undefined
    : (zoneAt(state, nameToText(above)) ?? findParentZone(state, above));
}

function hasIpv6Address(): boolean {
  try {
    const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
    return addresses.some(
      ({ family, internal, scopeid }) => family === "IPv6" && !internal && !scopeid,
    );
  } catch {
    // A sandbox may forbid the question. Then too many endpoints are named, and none is missed.
    return false;
  }
}
