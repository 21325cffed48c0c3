// SPDX-License-Identifier: Apache-2.0
/** The view Zones. */
import { href } from "../data/address.ts";
import { useZone } from "../data/zone.ts";
import { View } from "../parts/layout.tsx";
import { Await } from "../parts/problem.tsx";
import { Records } from "../records/records.tsx";

export function Zones({ parts: [zone] }: { parts: readonly string[] }) {
  return zone === undefined ? <View title="Zones" /> : <ZonePage key={zone} name={zone} />;
}

function ZonePage({ name }: { name: string }) {
  return (
    <View title={name} up={{ title: "Zones", href: href(["zones"]) }}>
      <Await of={useZone(name)}>{({ zone }) => <Records zone={zone} />}</Await>
    </View>
  );
}
