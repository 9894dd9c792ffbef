// Package web serves the page that admins open in a browser. The files of the page are in the directory page, and are
// part of the program. A browser loads nothing from anywhere else.
//
// The page uses the REST interface (package api) like any other program. This package only adds a login for browsers:
// instead of a header, calls have a cookie, which no script can read.
//
//	begin.js      lets the browser show something, and then requests the files of the first view
//	early.js      requests the answers of the first view meanwhile
//	main.js       the login, the menu, and the view that the address names
//	store.js      what the page knows, which it requests again every few seconds
//	dom.js        makes elements, and changes on the page only what differs
//	api.js        makes calls, and repeats a change during a failover
//	parts.js      tables, badges, errors; format.js writes sizes and times
//	form.js       forms, and questions before dangerous changes; rules.js checks what users type
//	roles.js      who is logged in, and what that role may do
//	older.js      reads the errors of leaders with an older release
//	access.js     which hosts may use a volume; sessions.js which are connected, and the question before they lose it
//	homes.js      the home addresses
//	history.js    I/O and space over time; charts.js draws a chart, and axes.js chooses its scales
//	picture.js    the picture of the cluster; topology.js says what it shows, and layout.js where
//	guide.js      shows the steps of a guide; links.js has its address, and runs.js repeats its long changes
//	repairs.js    lists all guides; remedies.js has the buttons of each warning, and handwork.js the steps by hand
//	protection.js the view with checklist.js, schedules.js and backups.js; receivers.js has who is notified
//	backups.js    repositories and their backups; places.js, sheet.js, backupjobs.js and restore*.js have the guides
//	list.js       lists of any length; arrange.js chooses their lines, and figures.js has the columns of volumes
//	many.js       the question before a change of many things, with a result for each
//	owners.js     guests and claims; guard.js keeps harm from their volumes, and guest.js is the page of a guest
//	files.js      the files of a share's snapshot or backup
//	widgets.js    headings, cards and meters; icons.js has the icons
//	style.css     colours, spacing and all shared parts; the server appends the other style sheets to it
//	overview.js … the views, which views.js lists; loader.js loads the first one, and the others afterwards
//
// No module imports itself by way of others, not even later (TestNoCircleOfImports).
package web
