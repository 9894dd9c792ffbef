// Package monitor carries out the calls by which admins see what the cluster does.
package monitor
