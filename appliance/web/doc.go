// Package web serves the web interface. Its files are in the directory page, and are embedded in the program. A browser
// loads nothing from anywhere else.
//
// The web interface uses the REST API (package api) like any other client. This package only adds a login for
// browsers: instead of a header, requests have a cookie, which no script can read. It also serves the manual,
// which package manual renders.
//
//	begin.js             lets the browser paint something, and then loads the files of the first view
//	prefetch.js          sends the API requests of the first view meanwhile
//	main.js              the login, the menu, and the view that the URL names
//	views.js             lists the views; view_loader.js loads the first one, and the others afterwards
//	store.js             caches API responses, and requests them again every few seconds and after each change
//	dom.js               creates elements, and updates only those parts of the DOM that differ
//	api.js               sends API requests, and retries a change during a failover
//	harms.js             asks whether to accept the harms for which the leader has refused a change
//	parts.js             tables, badges and errors; format.js writes and reads sizes and times
//	widgets.js           headings, cards and meters; icons.js has the icons
//	page_layout.js       the form of a subject's page: heading, toolbar, warnings, figures and tabs
//	dialog.js            a button that opens a form in a dialog; menu.js has the menus of toolbars and rows
//	search*.js           the search for subjects, actions, pages and the manual
//	node*.js, pool*.js   the list of nodes and pools, and the page of each
//	pool_titles.js       what a pool is called, as in the headline
//	form.js              forms and confirmation dialogs, which change only what was edited; rules.js validates input
//	bulk_action.js       the confirmation dialog for a change of many items, with a result for each
//	roles.js             who is logged in, and what that role may do, by the generated call_roles.js
//	access.js            which hosts may use a volume; sessions.js shows which ones are connected
//	connections.js       the portals, target and LUN of a volume, and the mount address of a share
//	start.js             the welcome after the set-up, with the first steps
//	catalog_compare.js   compares the catalogs of the nodes
//	catalog_sheet.js     the recovery sheet for the backups of the catalog
//	host_timeouts.js     the timeouts of single hosts
//	history.js           I/O and space over time; charts.js draws a chart, and chart_axes.js scales it
//	diagram*.js          the diagram of the cluster on the overview
//	guide.js             renders a guide (a wizard); the guides are in guide_*.js, and their URLs in guide_links.js
//	guide_links.js       also links the commands in a node's messages to the places that do the same
//	task_progress.js     reads and shows tasks, for all views, guides and dialogs
//	guide_repairs.js     shows the repairs, whose steps come from the cluster
//	restore_mode.js      asks whether a restore of another cluster's backups is a trial
//	evacuation_plan.js   shows the leader's plan for taking a node or a pool out of service, and asks for consent
//	maintenance_view.js  lists all guides; warning_*.js show the buttons and the manual steps of each warning
//	subject_warnings.js  the warnings on the page of a volume, share, guest, pool or node
//	protection*.js       the view with the checklist and the schedules; receivers.js has the notification targets
//	repository_*.js      repositories; backup_*.js have their backups and jobs
//	standby*.js          the view of a pair of sites, its recovery points, and its card on the overview
//	list.js              lists of any length; list_filter_sort.js selects their rows
//	volume*.js           the list of volumes, the page of one, its actions, and its owner (a guest or a claim)
//	guest.js             the page of a guest; owner_guard.js hides changes that would harm a guest or claim
//	share_files.js       the file browser for a snapshot or backup of a share
//	snapshot_rollback.js the question before a rollback
//	share_live_files.js  the present files of a share, and their upload
//	share_load.js        the busiest clients and files of a share
//	upload.js            what the uploads of files and of disk images share; download.js has the downloads
//	image_inspection.js  asks a node what a disk image is, before it is uploaded
//	audit_log.js         the audit log, which tasks.js shows among the events
//	manual_links.js      the links to the manual; manual_search.js and manual_ranking.js are its search
//	setup*.js            the set-up of a machine that is not a node yet
//	style.css            colours, spacing and all shared parts; the server appends the other style sheets to it
//
// api_types.d.ts is generated from the OpenAPI document. Only tsc reads it, through the JSDoc comments of the modules.
//
// The directory pagetest has the unit tests, which `node --test` runs. They load the whole page into a small DOM, and
// answer its requests from recordings of real clusters. A tour opens each view, dialog and form in each recorded state,
// and checks the requests against the OpenAPI document. After a change of the API's types, or of what the page asks
// for, they fail until this has recorded the answers again:
//
//	go test ./systemtest/web -run TestRecordAnswers -record
//
// No module imports itself indirectly, not even by a deferred import (TestNoImportCycle).
package web
