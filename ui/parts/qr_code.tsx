import { useLoaded } from "../hooks.ts";
import { WhenLoaded } from "./basics.tsx";

/** Black on white in both themes, because some scanners read nothing else. */
export function QrCode({ text }: { text: string }) {
  const loaded = useLoaded(text, async () => (await import("uqr")).encode(text, { border: 4 }));
  return (
    <WhenLoaded of={loaded}>
      {({ size, data }) => (
        <svg
          role="img"
          aria-label="QR code"
          width={200}
          height={200}
          viewBox={`0 0 ${size} ${size}`}
          shape-rendering="crispEdges"
        >
          <rect width={size} height={size} fill="#fff" />
          <path
            fill="#000"
            d={data.flatMap((row, y) => row.map((isDark, x) => isDark ? `M${x} ${y}h1v1h-1z` : ""))
              .join("")}
          />
        </svg>
      )}
    </WhenLoaded>
  );
}
