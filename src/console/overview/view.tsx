// SPDX-License-Identifier: Apache-2.0
/** The view Overview. */
import { View } from "../parts/layout.tsx";

export function Overview(_: { parts: readonly string[] }) {
  return <View title="Overview" />;
}
