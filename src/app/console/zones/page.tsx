// SPDX-License-Identifier: Apache-2.0
/** The page of one zone: what is wrong with it, its main facts, and its tabs. */

import type { ComponentType } from "preact";
import { apiCall } from "../../../base/common/api.ts";
import type { ZoneStatus } from "../../../state/documents/documents.ts";
import { href } from "../data/address.ts";
import { useZone } from "../data/zone.ts";
import { Download } from "../parts/download.tsx";
import { Empty, Tabs, View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Ago, Badge } from "../parts/values.tsx";
import { bareName, countText } from "../parts/words.ts";
import { Records } from "../records/records.tsx";
import { DnssecTab } from "./dnssec.tsx";
import { SettingsTab } from "./settings.tsx";
import { SteeredTab } from "./steered.tsx";
import { TransfersTab } from "./transfers.tsx";
import { ZoneTroubles } from "./trouble.tsx";
import {
  asciiName,
  describeSigningState,
  describeZoneState,
  kindText,
  troubleTone,
} from "./words.ts";

interface Tab {
  readonly path: string;
  readonly title: string;
  readonly Content: ComponentType<{ zone: ZoneStatus }>;
}

const TABS: readonly Tab[] = [
  { path: "", title: "Records", Content: RecordsTab },
  { path: "steered", title: "Steered names", Content: SteeredTab },
  { path: "transfers", title: "Transfers", Content: TransfersTab },
  { path: "dnssec", title: "DNSSEC", Content: DnssecTab },
  { path: "settings", title: "Settings", Content: SettingsTab },
];

export function ZonePage({ name, tab }: { name: string; tab: string }) {
  const loaded = useZone(asciiName(name));
  const zone = loaded.data;
  const state = zone && describeZoneState(zone.state, troubleTone(zone));

  const offered = TABS.filter(({ path }) => zone?.source !== "forward" || path === "settings");
  const { title, Content, path: openTab } = offered.find(({ path }) => path === tab) ?? offered[0]!;
  const tabs = offered.map((offeredTab) => ({
    title: offeredTab.title,
    href: href(["zones", name, ...(offeredTab.path === "" ? [] : [offeredTab.path])]),
  }));

  return (
    <View
      title={bareName(zone?.unicode ?? zone?.zone ?? name)}
      up={{ title: "Zones", href: href(["zones"]) }}
      note={state && <Badge tone={state[1]}>{state[0]}</Badge>}
      actions={zone && hasData(zone) && <Export zone={zone.zone} />}
    >
      <Await of={loaded}>
        {(status) => (
          <>
            <Summary zone={status} />
            <ZoneTroubles zone={status} tab={openTab} />
            <Tabs label="Parts of the zone" tabs={tabs} current={title} />
            <Content zone={status} />
          </>
        )}
      </Await>
    </View>
  );
}

const hasData = ({ owners, state }: ZoneStatus): boolean =>
  owners > 0 && state !== "failed" && state !== "expired";

function RecordsTab({ zone }: { zone: ZoneStatus }) {
  if (hasData(zone)) return <Records zone={zone.zone} />;
  return <Empty>No records are served{zone.state === "loading" && " yet"}.</Empty>;
}

function Export({ zone }: { zone: string }) {
  const file = `${zone === "." ? "root." : zone}zone`;
  return (
    <Download path={apiCall("getZoneFile", { params: { zone } }).path} file={file}>
      Export
    </Download>
  );
}

function Summary({ zone }: { zone: ZoneStatus }) {
  const { unicode, serial, owners, dnssec, loadedAt } = zone;
  return (
    <ul class="zones-summary">
      {unicode && <li>{bareName(zone.zone)}</li>}
      <li>{kindText(zone)}</li>
      {hasData(zone) && <li>Serial {serial}</li>}
      {hasData(zone) && <li>{countText(owners, "name")}</li>}
      {dnssec && <li>DNSSEC: {describeSigningState(dnssec)[0]}</li>}
      {loadedAt && (
        <li>
          Loaded <Ago at={loadedAt} />
        </li>
      )}
    </ul>
  );
}
