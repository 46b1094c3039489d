// The console in the browser. shell/ has the frame and the menu, ui/ the components that all pages
// share, api/ the calls to the server; every other folder is one part of the menu. The server contributes
// only types. Text that comes from the cluster is rendered through ui/text.tsx.
import "./ui/theme.css";
import "./ui/controls.css";
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { queryClient } from "./api/polling.ts";
import { takeTokenFromLink } from "./api/token.ts";
import { App } from "./shell/app.tsx";
import { applyTheme } from "./ui/theme.ts";

takeTokenFromLink();
addEventListener("hashchange", () => takeTokenFromLink() && location.reload());
applyTheme();

createRoot(document.getElementById("root")!).render(
  <QueryClientProvider client={queryClient}>
    <App />
  </QueryClientProvider>,
);
