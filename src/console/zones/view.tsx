// SPDX-License-Identifier: Apache-2.0
/** The view Zones. */
import { View } from "../parts/layout.tsx";

export function Zones(_: { parts: readonly string[] }) {
  return <View title="Zones" />;
}
