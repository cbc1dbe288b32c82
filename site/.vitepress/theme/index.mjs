/** The default theme, with diagrams and the console's colours. */
import { useData } from "vitepress";
import DefaultTheme from "vitepress/theme";
import { watchPostEffect } from "vue";
import { Diagram } from "./diagram.mjs";
import "./style.css";

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => void app.component("Diagram", Diagram),
  setup() {
    const { isDark } = useData();
    // The lessons in a chapter follow this entry; see console/src/ui/theme.ts. The effect runs only in a browser.
    watchPostEffect(() => localStorage.setItem("kvorum-theme", isDark.value ? "dark" : "light"));
  },
};
