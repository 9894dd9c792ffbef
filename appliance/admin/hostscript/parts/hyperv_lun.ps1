$ErrorActionPreference = 'Stop'
# The commands for iSCSI, disks and tasks are functions of modules, which do not see a script's preference.
$PSDefaultParameterValues = @{ '*:ErrorAction' = 'Stop' }

function Read-Secret([string]$User, [string]$Variable) {
    $secret = [Environment]::GetEnvironmentVariable($Variable)
    if (-not $secret) {
        $typed = Read-Host -AsSecureString "CHAP secret of $User"
        $secret = [Net.NetworkCredential]::new('', $typed).Password
    }

    # The first line of an encrypted file is a header that everybody knows.
    $secret = $secret -replace '^\uFEFF|[\r\n]\s*$'
    if ($secret -cmatch '\n|^(\$ANSIBLE_VAULT;|-----BEGIN |age-encryption\.org/)') {
        throw "The secret of $User must be one line without other text. If it is encrypted, decrypt it first."
    }
    $secret
}

# Two hosts that mount the same NTFS or ReFS destroy it, unless a failover cluster decides which of them owns it.
function Assert-SafeToConnect {
    $own = @(Get-InitiatorPort | ForEach-Object { $_.NodeAddress } | Where-Object { $_ -like 'iqn.*' })
    if ($INITIATORS -and -not ($own | Where-Object { $_ -in $INITIATORS.Split(' ') })) {
        throw "This host, $own, may not log in. Give it the volume, and print the script again."
    }
    $isClustered = (Get-Service -Name ClusSvc -ErrorAction SilentlyContinue).Status -eq 'Running'
    if ($SEVERAL_WRITERS -eq 'yes' -and -not $isClustered) {
        throw ("Several hosts may write to $NAME, which destroys its file system outside a failover cluster. " +
            "Create the cluster first, or give the volume only to this host, $own, and print the script again.")
    }
    if ((Get-StorageSetting).NewDiskPolicy -notin 'OfflineShared', 'OfflineAll') {
        Set-StorageSetting -NewDiskPolicy OfflineShared
    }
}

# Set-Timer raises a value in the registry. It lowers only one that an admin has tuned.
function Set-Timer([string]$Key, [string]$Value, [long]$Seconds, [switch]$IsTuned) {
    $present = [long](Get-ItemProperty -Path $Key).$Value
    if ($present -lt $Seconds -or ($IsTuned -and $present -ne $Seconds)) { Set-Number $Key $Value $Seconds }
}

function Set-Number([string]$Key, [string]$Value, [long]$Number) {
    Set-ItemProperty -Path $Key -Name $Value -Value $Number -Type DWord
    Write-Warning "$Value is now $Number. It takes effect when Windows is restarted."
}

function Test-MPIO {
    try {
        (Get-WindowsFeature -Name Multipath-IO).InstallState -in 'Installed', 'InstallPending'
    } catch [Management.Automation.CommandNotFoundException] {
        $false # Only Windows Server has features, and MPIO.
    }
}

# MPIO may claim a disk with one path, too, and then ignores MaxRequestHoldTime. By default it looks for lost paths
# only after twice PDORemovePeriod.
function Set-MPIOTimers([string]$Key) {
    Set-Timer $Key PDORemovePeriod $OUTAGE_TIMEOUT

    $present = Get-ItemProperty -Path $Key
    if ([long]$present.PathRecoveryInterval -notin 1..$PATH_RECOVERY) {
        Set-Number $Key PathRecoveryInterval $PATH_RECOVERY
    }
    if ($present.UseCustomPathRecoveryInterval -ne 1) { Set-Number $Key UseCustomPathRecoveryInterval 1 }
}

function Set-Timers {
    $root = 'HKLM:\SYSTEM\CurrentControlSet'
    $class = "$root\Control\Class\{4D36E97B-E325-11CE-BFC1-08002BE10318}"
    $drivers = @(Get-ChildItem -Path $class -ErrorAction SilentlyContinue | Where-Object {
        $driver = Get-ItemProperty -Path $_.PSPath -ErrorAction SilentlyContinue
        $driver.DriverDesc -like '*Microsoft*iSCSI*' -or $driver.MatchingDeviceId -eq 'root\iscsiprt'
    })
    if (-not $drivers) { Write-Warning 'The initiator is not in the registry: set MaxRequestHoldTime by hand.' }
    foreach ($key in $drivers) {
        $parameters = "$($key.PSPath)\Parameters"
        Set-Timer $parameters MaxRequestHoldTime $OUTAGE_TIMEOUT
        if ($LOGIN_TIMEOUT) { Set-Timer $parameters TCPConnectTime $LOGIN_TIMEOUT -IsTuned }
        if ($RECOVERY_TIMEOUT -and $MULTIPATH -eq 'yes') {
            Set-Timer $parameters LinkDownTime $RECOVERY_TIMEOUT -IsTuned
        }
    }
    Set-Timer "$root\Services\Disk" TimeOutValue $REQUEST_TIMEOUT
    if (Test-MPIO) { Set-MPIOTimers "$root\Services\mpio\Parameters" }
}

# Without MPIO, Windows would take each path for a disk of its own.
function Enable-Multipath {
    if ((Get-WindowsFeature -Name Multipath-IO).InstallState -ne 'Installed') {
        if ((Install-WindowsFeature -Name Multipath-IO).RestartNeeded -ne 'No') {
            throw 'MPIO was installed. Restart Windows, and run the script again.'
        }
    }
    if (-not (Get-MSDSMSupportedHW | Where-Object { $_.VendorId.Trim() -eq 'PMSAPP' })) {
        New-MSDSMSupportedHW -VendorId PMSAPP -ProductId VDISK | Out-Null
        Update-MPIOClaimedHW -Confirm:$false | Out-Null
    }
}

function Connect-Portal([string]$Address, [int]$Port, [hashtable]$Chap) {
    $at = @{ TargetPortalAddress = $Address; TargetPortalPortNumber = $Port }
    $connections = @(Get-IscsiSession | Where-Object { $_.TargetNodeAddress -eq $TARGET } | Get-IscsiConnection)
    if ($connections | Where-Object { $MULTIPATH -eq 'no' -or $_.TargetAddress -eq $Address }) { return }
    if (Get-IscsiTargetPortal | Where-Object { $_.TargetPortalAddress -eq $Address }) {
        Update-IscsiTargetPortal @at | Out-Null
    } else {
        New-IscsiTargetPortal @at | Out-Null
    }
    $how = @{ IsPersistent = $AT_BOOT -eq 'yes'; IsMultipathEnabled = $MULTIPATH -eq 'yes' }
    Connect-IscsiTarget -NodeAddress $TARGET @at @how @Chap | Out-Null
}

function Get-OwnSession { Get-IscsiSession | Where-Object { $_.TargetNodeAddress -eq $TARGET -and $_.IsConnected } }

function Connect-Target {
    $chap = @{}
    if ($CHAP_USER) {
        $secret = Read-Secret $CHAP_USER PMSAPP_CHAP_SECRET
        $chap = @{ AuthenticationType = 'ONEWAYCHAP'; ChapUsername = $CHAP_USER; ChapSecret = $secret }
    }
    if ($MUTUAL_USER) {
        Set-IscsiChapSecret -ChapSecret (Read-Secret $MUTUAL_USER PMSAPP_MUTUAL_SECRET) | Out-Null
        $chap.AuthenticationType = 'MUTUALCHAP'
    }

    $failure = 'The session is disconnected.'
    foreach ($portal in $PORTALS.Split(' ')) {
        $null = $portal -match '^\[?(.*?)\]?:(\d+)$'
        try {
            Connect-Portal $Matches[1] $Matches[2] $chap
        } catch {
            $failure = "The login at $portal failed: $_"
            Write-Warning $failure
        }
    }

    if (-not (Get-OwnSession)) {
        throw "This host has no session with $TARGET. $failure 'pmsapp event list' shows refused logins."
    }
}

filter Select-OurDisk { if ("$($_.SerialNumber)".Trim() -eq $SERIAL) { $_ } }

# Wait-Disk says which disk the LUN is. In a failover cluster, Get-Disk also lists the disks of the other members.
function Wait-Disk {
    foreach ($try in 1..15) {
        Update-HostStorageCache
        $found = @(Get-Disk | Select-OurDisk)
        $own = @($found | Where-Object { $null -ne $_.Number })
        if ($own.Count -gt 1) {
            $own = @(Get-OwnSession | Get-Disk | Select-OurDisk | Sort-Object -Unique { $_.Number })
            if ($own.Count -ne 1) { throw "MPIO has not joined the paths of $NAME. Restart Windows before you use it." }
        }

        if ($own) { return "disk $($own[0].Number)" }
        Start-Sleep -Seconds 2
    }

    if ($found | Where-Object { $_.IsClustered }) { return 'a cluster disk that another member owns' }
    throw "LUN $LUN of $TARGET did not appear. 'pmsapp event list' shows refused logins."
}

# The task runs as SYSTEM, so its file is in a folder that only administrators can change.
function Register-BootTask {
    $folder = New-Item -ItemType Directory -Force -Path (Join-Path $env:ProgramFiles pmsApp)
    $file = Join-Path $folder.FullName start-guests.ps1
    Set-Content -Path $file -Value @'
# include hyperv_boot.ps1
'@
    $arguments = "-NoProfile -ExecutionPolicy Bypass -File `"$file`" -DiskSerial $SERIAL -TargetName $TARGET"
    $noLimit = @{ ExecutionTimeLimit = [TimeSpan]::Zero } # By default Windows ends a task after three days.
    $task = @{
        Action   = New-ScheduledTaskAction -Execute powershell.exe -Argument $arguments
        Trigger  = New-ScheduledTaskTrigger -AtStartup
        Settings = New-ScheduledTaskSettingsSet -AllowStartIfOnBatteries -DontStopIfGoingOnBatteries @noLimit
    }
    Register-ScheduledTask -TaskName "pmsApp $NAME" -User SYSTEM -Force @task | Out-Null
    "At boot this host waits for $NAME. Then it starts the cluster's failed disks and guests, and its own guests"
    'that have after_pmsapp in their notes, and after_pmsapp=1 before after_pmsapp=2.'
}

Set-Service -Name MSiSCSI -StartupType Automatic
Start-Service -Name MSiSCSI
Assert-SafeToConnect
if ($MULTIPATH -eq 'yes') { Enable-Multipath }
Set-Timers
Connect-Target
$disk = Wait-Disk
if ($AT_BOOT -eq 'yes') { Register-BootTask }
"$NAME is $disk. The script has neither formatted it nor brought it online."
if ($SEVERAL_WRITERS -eq 'yes') {
    'If it is new, format it on one host only, and add it to the cluster. Never bring it online on a second host.'
}
