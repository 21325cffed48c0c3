// SPDX-License-Identifier: Apache-2.0
/** Converts the catalog zones that BIND consumes, with the settings of their members. */
import { type Draft, lostMembers, normalizeImportedName, note } from "../draft.ts";
import { omitEmptyZoneLists, putZone } from "../draft-zones.ts";
import { convertQueryList, findQueryObstacle } from "./clients.ts";
import { type AccessLists, type BindLists, convertAccessStatement } from "./lists.ts";
import { convertRemoteList } from "./servers.ts";
import { blockOf, findStatement, type Statement, wordOf } from "./text.ts";
import { convertNsNotify, sendsNoNotify } from "./zones.ts";

/**
 * Converts `catalog-zones { zone "c.example" default-primaries { 192.0.2.1; }; };`. Member zones
 * inherit the access lists of the view and the options, and nothing from the catalog zone itself.
 */
export function addCatalogs(
  draft: Draft,
  catalogZones: Statement,
  scopes: readonly (readonly Statement[])[],
  lists: BindLists,
): void {
  for (const catalog of blockOf(catalogZones)) {
    const apex = normalizeImportedName(wordOf(catalog.parts[1]));
    const catalogZone = draft.zones.get(apex);
    const what = `catalog ${apex}`;
    const noteLeftOut = (why: string): void =>
      note(draft, catalog.at, `${what} is not mapped: ${why}`, lostMembers(apex));

    if (catalogZone === undefined) {
      noteLeftOut("there is no such zone");
      continue;
    }

    const obstacle = findQueryObstacle(scopes, lists);
    if (obstacle !== null) {
      noteLeftOut(`for its members, ${obstacle}`);
      continue;
    }

    // The statement is cut at `default-primaries`, so that the rest reads like a `primaries`
    // statement.
    const primariesIndex = catalog.parts.findIndex((part) =>
      /^default-(?:primaries|masters)$/i.test(wordOf(part)),
    );
    const primaries =
      primariesIndex < 0
        ? []
        : convertRemoteList(
            { draft, lists, at: catalog.at, what, scopes },
            { ...catalog, parts: catalog.parts.slice(primariesIndex) },
          );
    if (primaries.length === 0) {
      noteLeftOut("it has no default-primaries, and the primaries of its members are not read");
      continue;
    }

    const convertAccessList = (name: string): AccessLists => {
      const statement = findStatement(scopes, name);
      if (statement === null) return [];
      return convertAccessStatement(
        { draft, lists, at: statement.at, what: `${what}: ${name}` },
        statement,
      );
    };

    // Members are secondary zones, hence `true` here and for `convertNsNotify`.
    const alsoNotify = sendsNoNotify(scopes, true) ? null : findStatement(scopes, "also-notify");
    const notify =
      alsoNotify === null
        ? []
        : convertRemoteList({ draft, lists, at: alsoNotify.at, what: apex, scopes }, alsoNotify);
    const members = {
      primaries,
      notify,
      // Otherwise the members would inherit `notifyNs` from the catalog zone.
      ...(catalogZone.notifyNs === undefined ? {} : { notifyNs: false }),
      ...convertNsNotify({ draft, lists, at: catalog.at, what, scopes }, true),
      ...convertQueryList({ draft, lists, what }, scopes),
      allowTransfer: convertAccessList("allow-transfer"),
      allowNotify: convertAccessList("allow-notify"),
      ...omitEmptyZoneLists({
        allowUpdateForwarding: convertAccessList("allow-update-forwarding"),
      }),
    };
    // BIND shows a catalog to everybody, and Azimuth by default only to its secondaries.
    putZone(draft, catalog.at, apex, { allowQuery: ["any"], ...catalogZone, catalog: { members } });
  }
}
