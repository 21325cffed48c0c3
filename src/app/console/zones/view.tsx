// SPDX-License-Identifier: Apache-2.0
/** The view Zones: the list, or the page of one zone. */
import { ZoneList } from "./list.tsx";
import { ZonePage } from "./page.tsx";

export function Zones({ parts: [zone, tab = ""] }: { parts: readonly string[] }) {
  return zone === undefined ? <ZoneList /> : <ZonePage key={zone} name={zone} tab={tab} />;
}
