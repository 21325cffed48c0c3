// SPDX-License-Identifier: Apache-2.0
/**
 * The tab "Settings" of a zone. It shows the settings in force and the zone file, with buttons to
 * edit the settings and to delete the zone.
 */

import { apiCall } from "../../../base/common/api.ts";
import type { ResourceDocument, TransfersDocument } from "../../../features/zones/schemas.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { shortenSharedPaths } from "../cluster/server-states.ts";
import { useMay } from "../data/caller.ts";
import { useDocument } from "../data/documents.ts";
import { Card, Facts, Notice } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { bareName } from "../parts/words.ts";
import { ActionButton } from "./actions.tsx";
import { openDeleteZoneDialog } from "./remove.tsx";
import { openZoneSettingsDialog } from "./settings-form.tsx";
import { ruleText, serverText } from "./settings-values.ts";
import { useTransfers } from "./transfers.tsx";

export function SettingsTab({ zone }: { zone: ZoneStatus }) {
  const resource = useDocument(apiCall("getZoneSettings", { params: { zone: zone.zone } }));
  const transfers = useTransfers(zone.zone);
  const isEditable =
    useMay()("editZoneSettings") && zone.origin === "api" && zone.access === "manage";
  const editButton = isEditable && resource.answer && (
    <button type="button" onClick={() => openZoneSettingsDialog(resource.answer!)}>
      Edit settings
    </button>
  );

  return (
    <>
      <Card title="Settings in force" actions={editButton}>
        {zone.origin !== "api" && (
          <Notice>
            <WhereToChange zone={zone} />
          </Notice>
        )}
        {zone.source === "forward" ? (
          <p>Queries for this zone are passed on to other resolvers. It has no records here.</p>
        ) : (
          <Await of={transfers}>
            {(transferSettings) => <InForce transfers={transferSettings} own={resource.data} />}
          </Await>
        )}
      </Card>
      {Object.keys(resource.data?.attributes ?? {}).length > 0 && (
        <Card title="Attributes">
          <Facts facts={resource.data!.attributes} />
        </Card>
      )}
      {zone.file !== "" && zone.source !== "secondary" && <ZoneFile zone={zone} />}
      {isEditable && (
        <Card
          title="Delete this zone"
          actions={
            <button type="button" class="bad" onClick={() => openDeleteZoneDialog(zone)}>
              Delete zone
            </button>
          }
        >
          <p class="soft">All servers stop answering for it.</p>
        </Card>
      )}
    </>
  );
}

function WhereToChange({ zone: { member } }: { zone: ZoneStatus }) {
  return (
    <p>
      This zone comes from{" "}
      {member ? `the catalog ${bareName(member.catalog)}` : "the configuration"}. Its settings are
      changed in <code>azimuth.yaml</code>, in the{" "}
      {member ? "row of that catalog" : "section zones or zoneDefaults"}.
    </p>
  );
}

/** `transfers` has the settings in force, and `own` those that are set for this zone itself. */
function InForce({
  transfers,
  own,
}: {
  transfers: TransfersDocument;
  own: ResourceDocument | undefined;
}) {
  const renderLines = (texts: readonly string[], emptyText: string) =>
    texts.length === 0 ? (
      <span class="soft">{emptyText}</span>
    ) : (
      texts.map((text, i) => <div key={i}>{text}</div>)
    );

  const { primaries, notify, notifyNs, allowTransfer, allowUpdate, allowNotify } = transfers;
  const notified = notify.map(serverText).concat(notifyNs ? ["its name servers"] : []);
  const isSecondary = primaries.length > 0;
  const facts = {
    Primaries: isSecondary && renderLines(primaries.map(serverText), ""),
    "May send NOTIFY":
      isSecondary && renderLines(["its primaries", ...allowNotify.map(ruleText)], ""),
    "Sends NOTIFY to": renderLines(notified, "nobody"),
    "May query": transfers.allowQuery && renderLines(transfers.allowQuery.map(ruleText), "nobody"),
    "May transfer": renderLines(allowTransfer.map(ruleText), "nobody"),
    "May send UPDATE": !isSecondary && renderLines(allowUpdate.map(ruleText), "nobody"),
    "Forwards UPDATE from":
      isSecondary && renderLines(transfers.allowUpdateForwarding?.map(ruleText) ?? [], "nobody"),
    "Transfers with steered names":
      transfers.transferSteered === "refuse" ? "refused" : "with the public endpoints",
    "Records with warnings": own?.settings["strict"] === true && "refused",
    "Groups in catalogs": transfers.catalogGroups.join(", "),
  };

  return (
    <div class="zones-facts">
      <Facts facts={facts} />
    </div>
  );
}

function ZoneFile({ zone }: { zone: ZoneStatus }) {
  const path = shortenSharedPaths(zone.file);
  // Only the path of a file that the cluster shares gets shorter. Such a file is only a copy here,
  // so it has no buttons to reload or write it.
  if (path !== zone.file) {
    return (
      <Card title="Zone file">
        <code>{path}</code>
        <p class="hint">
          The cluster shares this file, and <code>azimuth apply</code> changes it. Changes by the
          console, the API or UPDATE are kept beside it; <code>azimuth export</code> writes them as
          files.
        </p>
      </Card>
    );
  }

  const actions = (
    <>
      <ActionButton zone={zone} action="reload" />
      <ActionButton zone={zone} action="flush" />
    </>
  );
  return (
    <Card title="Zone file" actions={actions}>
      <code>{zone.file}</code>
      <p class="hint">
        Changes by the console, the API or UPDATE are kept beside the file until they are written to
        it.
      </p>
    </Card>
  );
}
