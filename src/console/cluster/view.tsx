// SPDX-License-Identifier: Apache-2.0
/** The view Cluster. */
import { View } from "../parts/layout.tsx";

export function Cluster(_: { parts: readonly string[] }) {
  return <View title="Cluster" />;
}
