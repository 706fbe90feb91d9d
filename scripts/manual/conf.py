"""Sphinx configuration of the manual. The navigation comes from docs/index.md."""

project = "clusterd"
root_doc = "docs/index"
extensions = ["myst_parser"]
myst_heading_anchors = 6
smartquotes = False  # It would turn the `--` of an option into a dash.
highlight_language = "none"
suppress_warnings = ["misc.highlighting_failure"]  # Excerpts need not parse.

html_theme = "furo"
html_title = "clusterd manual"
html_static_path = ["static"]
html_css_files = ["manual.css"]
html_copy_source = False
html_show_copyright = False
html_use_index = False
